package reference

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

var jsonRow = regexp.MustCompile("(?m)^\\| `([a-z_]+)` \\|")

// docs/reference/json.md is written by hand. It must have a row for each command, and for each
// field of each type that a command prints, except for the types of the HTTP API.
func TestJSONPageHasCommandsAndFields(t *testing.T) {
	raw, err := os.ReadFile(filepath.Join(root, "docs/reference/json.md"))
	if err != nil {
		t.Fatal(err)
	}
	page := string(raw)
	var commands func(*cobra.Command)
	commands = func(c *cobra.Command) {
		for _, below := range c.Commands() {
			commands(below)
		}
		prints := !c.HasSubCommands() && !slices.Contains([]string{"status", "help", "completion"}, c.Name())
		if prints && !strings.Contains(page, "`"+c.CommandPath()+"`") {
			t.Errorf("json.md does not say what %s prints", c.CommandPath())
		}
	}
	commands(lookupctl())

	seen := map[string]bool{}
	var check func(reflect.Type)
	check = func(is reflect.Type) {
		for is.Kind() == reflect.Slice {
			is = is.Elem()
		}
		if is.Kind() != reflect.Struct || is.PkgPath() == "time" || seen[is.Name()] {
			return
		}
		if is.PkgPath() == reflect.TypeFor[api.Status]().PkgPath() || is == reflect.TypeFor[history.Record]() {
			if !strings.Contains(page, "["+is.Name()+"](http.md#") {
				t.Errorf("json.md does not link to the description of %s in http.md", is.Name())
			}
			return
		}
		seen[is.Name()] = true
		var fields, rows []string
		for f := range is.Fields() {
			if f.Tag.Get("json") == "-" || !f.IsExported() {
				continue
			}
			check(f.Type)
			if !f.Anonymous {
				name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				fields = append(fields, name)
			}
		}
		_, section, _ := strings.Cut(page, "\n### "+is.Name()+"\n")
		section, _, _ = strings.Cut(section, "\n#")
		for _, row := range jsonRow.FindAllStringSubmatch(section, -1) {
			rows = append(rows, row[1])
		}
		slices.Sort(fields)
		slices.Sort(rows)
		if !slices.Equal(rows, fields) {
			t.Errorf("json.md has the fields %q of %s, the code has %q", rows, is.Name(), fields)
		}
	}
	for _, value := range ctl.Documents() {
		check(reflect.TypeOf(value))
	}
	if headings := strings.Count(page, "\n### "); headings != len(seen) {
		t.Errorf("json.md has %d types, the code has %d", headings, len(seen))
	}
}
