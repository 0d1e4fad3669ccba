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
	text = strings.Map(func(r rune) rune {
		// Escape backticks too, because they delimit the command in a finding's Do field.
		if r == '`' || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
	switch {
	case text == "" || strings.ContainsFunc(text, needsQuotes):
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	case strings.HasPrefix(text, "-"):
		return "-- " + text
	}
	return text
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
