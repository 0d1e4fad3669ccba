package systemd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/lib/spelling"
)

const (
	ignoredBecause = "systemd ignores this line, because "
	// dataPathCaution ends each message, because a replica whose -data-path was ignored has its data
	// elsewhere, and would start without it after the repair.
	dataPathCaution = "; if the replica has data, make sure that the repair does not change its data path"
)

// settingDirectives lists the directives that give the replica its settings.
var settingDirectives = []string{"ExecStart", "Environment", "EnvironmentFile"}

var (
	startsWithArgument = regexp.MustCompile(`^["']?(--?[a-z]|\$)`).MatchString
	// No directive of a service is written entirely in capitals, or has an underscore.
	startsWithVariable = regexp.MustCompile(`^(export\s+)?["']?(` + envPrefix + `|[A-Z\d]+=|\w+_\w+=)`).MatchString
	isAssignment       = regexp.MustCompile(`^[\w%]+=`).MatchString
)

// IgnoredLine is a line that looks like a setting, but that systemd ignores, at least in part.
type IgnoredLine struct {
	// Problem names the place and the mistake. It never quotes the line, which may hold a secret.
	Problem string
	// Settings holds what the line was probably meant to set.
	Settings []Setting
}

// ignore adds a line to Ignored.
func (s *Service) ignore(path string, line int, reason string, settings []Setting) {
	s.Ignored = append(s.Ignored, IgnoredLine{
		Problem:  fmt.Sprintf("%s, line %d: %s", path, line, reason+dataPathCaution),
		Settings: settings,
	})
}

// ignoreEnvironmentLine records a malformed line of an environment file.
func (s *Service) ignoreEnvironmentLine(path string, number int, text string) {
	why := "it is not of the form NAME=value"
	switch {
	case strings.HasPrefix(text, "export"):
		why = `it begins with "export": remove that word`
	case strings.HasPrefix(text, byteOrderMark):
		why = "it begins with a byte order mark: save the file as UTF-8 without one"
	}
	s.ignore(path, number, ignoredBecause+why, settingsInEnvironmentLine(text))
}

// checkUnitLine records the parts of a unit's line that systemd ignores.
func (s *Service) checkUnitLine(path, section string, line logicalLine) {
	if strings.HasPrefix(section, "[X-") { // Such a section is meant to be ignored.
		return
	}
	if why := whyIgnored(section, line.text()); why != "" {
		s.ignore(path, line.number(), why, settingsInUnitLine(line.text()))
	}
	s.checkSwallowedDirectives(path, line)
}

// checkSwallowedDirectives records the directives that a surplus backslash joins to the one above.
// A line that is indented further is meant as a continuation.
func (s *Service) checkSwallowedDirectives(path string, line logicalLine) {
	for rest := line[1:]; len(rest) > 0; rest = rest[1:] {
		key, _, _ := cutDirective(rest[0].text)
		if slices.Contains(settingDirectives, key) && rest[0].indentation() <= line[0].indentation() {
			const why = "the backslash above makes this line part of the previous directive"
			s.ignore(path, rest.number(), why, settingsInUnitLine(rest.text()))
		}
	}
}

// whyIgnored describes the mistake in a unit's line, or returns "" if it finds none. It knows only the
// common mistakes, and leaves unknown directives alone, because a newer systemd may have them.
func whyIgnored(section, text string) string {
	key, value, _ := cutDirective(text)
	visible := strings.TrimLeftFunc(text, isInvisible)
	meant := guessDirective(strings.TrimFunc(key, isInvisible))
	hasSetting := settingOrFlag.MatchString(text)
	switch {
	case startsWithArgument(visible):
		return ignoredBecause +
			"it is not part of a command, whose earlier lines must each end in one backslash and no space"
	case meant != "" && visible != text:
		return ignoredBecause + "it begins with an invisible character, such as a no-break space"
	case meant != "" && key != meant:
		return ignoredBecause + "it does not begin with " + meant + "="
	case meant != "" && section != "[Service]":
		return ignoredBecause + "it is not in a [Service] section"
	case hasSetting && strings.HasPrefix(text, "[Service]"):
		return ignoredBecause + "[Service] must be on a line of its own"
	case hasSetting && startsWithVariable(visible):
		return ignoredBecause + "it does not begin with Environment="
	case hasSetting && key == "Environment" && !onlyAssigns(value):
		return `systemd ignores the part of this line that is not of the form "NAME=value": check its spaces and quotes`
	}
	return ""
}

// guessDirective returns the one of settingDirectives that a key names, in any letter case and with
// at most one typo, or "".
func guessDirective(key string) string {
	for _, directive := range settingDirectives {
		if _, near := spelling.Within(strings.ToLower(key), strings.ToLower(directive), 1); near {
			return directive
		}
	}
	return ""
}

// onlyAssigns reports whether every word before a comment is a complete assignment.
func onlyAssigns(text string) bool {
	words, complete := scanWords(text)
	for _, word := range words {
		if isComment(word) {
			return true
		}
		if !isAssignment(word) {
			return false
		}
	}
	return complete
}
