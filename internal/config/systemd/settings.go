package systemd

import (
	"regexp"
	"strings"
	"unicode"
)

const envPrefix = "RAFTLOOKUPD_"

var (
	// attemptedVariable matches the name and the value in a malformed assignment to one of our
	// variables, unless that is inside a comment or a longer name.
	attemptedVariable = regexp.MustCompile(`^[^#]*?\b` + envPrefix + `(\w+)[\s\x{a0}:=]*(.*)`)
	// isSlashComment allows for dashes, backslashes, quotes and non-ASCII characters before the slashes.
	isSlashComment = regexp.MustCompile(`^[-\\'"\x60\x7f-\x{10ffff}]*//`).MatchString

	trailingComment = regexp.MustCompile(`\s[#;].*`)
	isSettingName   = regexp.MustCompile(`^(--?[a-z]|` + envPrefix + `)`).MatchString
)

// Setting is a flag or variable of the replica that appears in an ignored line.
type Setting struct {
	// Name is that of the variable without its prefix, such as AUTH_FILE. It may be misspelled.
	Name  string
	Value string
}

// settingsInEnvironmentLine guesses what a malformed line of an environment file was meant to set.
func settingsInEnvironmentLine(text string) []Setting {
	parts := attemptedVariable.FindStringSubmatch(text)
	if parts == nil || isSlashComment(text) {
		return nil
	}
	return []Setting{{Name: parts[1], Value: parts[2]}}
}

// settingsInUnitLine guesses what an ignored line of a unit was meant to set. It does not rely on
// quotes or on the spaces around an equals sign, because they may be the mistake.
func settingsInUnitLine(text string) (settings []Setting) {
	text = trailingComment.ReplaceAllString(text, "")
	words := strings.FieldsFunc(strings.ReplaceAll(text, "=", " = "), separatesWords)
	for i, word := range words {
		if isSettingName(word) {
			settings = append(settings, Setting{Name: variableName(word), Value: leadingValue(words[i+1:])})
		}
	}
	return settings
}

func separatesWords(r rune) bool {
	return unicode.IsSpace(r) || strings.ContainsRune(`\"'“”‘’`, r)
}

// variableName turns both -auth-file and RAFTLOOKUPD_AUTH_FILE into AUTH_FILE.
func variableName(word string) string {
	name := strings.TrimPrefix(strings.TrimLeft(word, "-"), envPrefix)
	return strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// leadingValue returns a setting's value, given the words after its name.
func leadingValue(words []string) string {
	hasEquals := len(words) > 0 && words[0] == "="
	if hasEquals {
		words = words[1:]
	}
	switch {
	case startsWithValue(words):
		return words[0]
	case hasEquals:
		return ""
	}
	return "true" // The name alone is a switch.
}

// startsWithValue reports whether the first word is a value, as opposed to the next name.
func startsWithValue(words []string) bool {
	assigns := len(words) > 1 && words[1] == "="
	return len(words) > 0 && !assigns && !isSettingName(words[0])
}
