package systemd

import "regexp"

const envPrefix = "RAFTLOOKUPD_"

var (
	// attemptedVariable matches the name and the value in a malformed assignment to one of our
	// variables, unless that is inside a comment or a longer name.
	attemptedVariable = regexp.MustCompile(`^[^#]*?\b` + envPrefix + `(\w+)[\s\x{a0}:=]*(.*)`)
	// isSlashComment allows for quotes and invisible characters before the slashes.
	isSlashComment = regexp.MustCompile(`^[^\w\s]*//`).MatchString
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
