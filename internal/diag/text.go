package diag

import (
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Quote returns text as a single shell word. Quoting is needed because names arrive over the
// network, and operators paste commands that contain those names into a shell. A word that looks
// like a flag is preceded by "--".
func Quote(text string) string {
	text = Printable(text)
	switch {
	case text == "" || strings.ContainsFunc(text, needsQuotes):
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	case strings.HasPrefix(text, "-"):
		return "-- " + text
	}
	return text
}

// Printable replaces the characters with which text from the network could control a terminal, or pose as a command.
// Backticks delimit the commands in a finding.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '`' || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}

func needsQuotes(r rune) bool {
	safe := unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_.:,@%+/[]-", r)
	return r >= utf8.RuneSelf || !safe
}

// Truncate shortens text to about the given number of bytes, without splitting a character.
func Truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "…"
}

// NameGossipKey describes the key that a replica encrypts with, given the fingerprints of its keys.
func NameGossipKey(fingerprints ...string) string {
	if primary := cmp.Or(fingerprints...); primary != "" {
		return "the key " + primary
	}
	return "no key"
}
