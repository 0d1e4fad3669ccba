package systemd

import (
	"fmt"
	"strings"
)

const ignoredBecause = "systemd ignores this line, because "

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
		Problem:  fmt.Sprintf("%s, line %d: %s", path, line, reason),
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
