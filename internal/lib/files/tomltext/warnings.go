package tomltext

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// Warnings describes the values that Decode would lose without an error if it decoded text into a T.
// It returns nil if the text is not TOML. A warning quotes keys, but never a value, which may be a
// secret. Only the struct fields that have a toml tag are checked.
func Warnings[T any](text string) []string {
	var document map[string]any
	if _, err := Decode(text, &document); err != nil {
		return nil
	}
	return losses(document, reflect.TypeFor[T](), "")
}

// losses returns the warnings about one value and the values inside it. at is the location of the
// value, and is empty for the whole document.
func losses(value any, into reflect.Type, at string) (warnings []string) {
	table, isTable := value.(map[string]any)
	keys := slices.Sorted(maps.Keys(table))
	inside := at
	if at != "" {
		inside += ": "
	}
	switch into.Kind() {
	case reflect.Struct:
		// The toml package matches keys to fields without regard to case, and in map order.
		for field := range into.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
			var spellings []string
			for _, key := range keys {
				if name != "" && strings.EqualFold(key, name) {
					spellings = append(spellings, key)
					warnings = append(warnings, losses(table[key], field.Type, inside+key)...)
				}
			}
			if len(spellings) > 1 {
				warnings = append(warnings, fmt.Sprintf("%s%s differ only in case, so one can overwrite "+
					"the other at random; use only %s", inside, strings.Join(spellings, " and "), name))
			}
		}
	case reflect.Map:
		if !isTable {
			return []string{at + ` is ignored, because it is not a table such as {"key" = "value"}`}
		}
		for _, key := range keys {
			warnings = append(warnings, losses(table[key], into.Elem(), inside+toml.Key{key}.String())...)
		}
	case reflect.Slice:
		// An array of tables and an inline array have different types.
		if list := reflect.ValueOf(value); list.Kind() == reflect.Slice {
			for i, item := range list.Seq2() {
				warnings = append(warnings, losses(item.Interface(), into.Elem(), fmt.Sprint(at, " ", i.Int()+1))...)
			}
		}
	}
	return warnings
}
