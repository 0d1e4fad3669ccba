package config

import (
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/spelling"
)

const (
	// maxTypos is the largest edit distance at which a name counts as a misspelling of an option.
	maxTypos = 2
	// minFuzzyLength is the length of the shortest option name that is matched approximately.
	// Shorter names are within maxTypos of too many unrelated words.
	minFuzzyLength = 7
)

// closestOption returns the option that a misspelled name was probably meant to be.
func (p *parser) closestOption(name string) (meant option, ok bool) {
	name = strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	best := maxTypos + 1
	for _, o := range p.options {
		if o.flagOnly || o.name == "config" {
			continue
		}
		d, near := spelling.Within(name, o.name, maxTypos)
		if near && ((len(o.name) >= minFuzzyLength && d < best) || d == 0) {
			best, meant = d, o
		}
	}
	if best <= maxTypos {
		return meant, true
	}
	for _, o := range p.options {
		if o.arg == "FILE" && o.name != "config" && sameWords(name, o.name) {
			return o, true
		}
	}
	return option{}, false
}

// sameWords reports whether a name differs from an option's name only by extra words at the end
// (tls-cert-file), or by omitting up to half of the words (tls-ca-file). The first word must be
// present.
func sameWords(name, option string) bool {
	if strings.HasPrefix(name, option+"-") {
		return true
	}
	words, rest := strings.Split(name, "-"), strings.Split(option, "-")
	if words[0] != rest[0] || 2*len(words) < len(rest) {
		return false
	}
	for _, word := range words {
		for len(rest) > 0 && rest[0] != word {
			rest = rest[1:]
		}
		if len(rest) == 0 {
			return false
		}
		rest = rest[1:]
	}
	return true
}
