package config

import (
	"os"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/spelling"
)

// slip is an unknown name that was probably meant to be one of raftlookupd's own settings. Ignoring
// it could leave a replica unprotected.
type slip struct {
	at place
	// value is the value of an environment variable, and is empty for other names. It is kept
	// because a wrapper script may have passed the same value as a flag.
	value      string
	candidates []option
	// spell formats a suggested setting in the style that the operator used: as a flag, a variable
	// or a file key.
	spell func(option) string
}

// rejectSlips reports an error for each probable misspelling (slip) of a setting. If the correctly
// spelled setting was given too, there is no error: the unknown name is assumed to serve another
// purpose, such as a variable that a wrapper script passes on as a flag.
func (p *parser) rejectSlips() {
	for _, s := range p.slips {
		if slices.ContainsFunc(p.options, func(o option) bool { return p.usesPathOf(o, s) }) {
			continue
		}
		missing := slices.IndexFunc(s.candidates, func(o option) bool { return !p.supersedes(o, s) })
		if missing >= 0 {
			p.fail("%s: no such setting: did you mean %s?", s.at, s.spell(s.candidates[missing]))
		}
	}
}

// usesPathOf reports whether an unknown variable merely supplies the path for a setting, as
// KEY_FILE or TLS_DIR may for -tls-key. The variable's name must consist of words from the
// setting's name, and its value must be the setting's file or a directory that contains the file.
func (p *parser) usesPathOf(o option, s slip) bool {
	unmatched := without(canonicalWords(s.at.name), fillerWords, canonicalWords(o.name))
	if !o.isPath() || s.value == "" || len(unmatched) > 0 {
		return false
	}
	shown := o.field.show(&p.config)
	inside := strings.TrimSuffix(quote(strings.TrimSuffix(s.value, "/")+"/"), `"`)
	return shown == quote(s.value) || strings.HasPrefix(shown, inside)
}

// supersedes reports whether a probable misspelling can be ignored because the correctly spelled
// setting was given too. The rule is stricter for a security setting that was set to its default,
// such as auth_file = "" from a template: the misspelling is then ignored only if both spellings
// have the same value.
func (p *parser) supersedes(o option, s slip) bool {
	if !p.given.Given(o.name) {
		return false
	}
	other := defaults("")
	shown := o.field.show(&p.config)
	if !o.protects() || shown != o.field.show(&other) {
		return true
	}
	return s.value != "" && o.field.set(&other, s.value) == nil && shown == o.field.show(&other)
}

// checkPrefix records a slip for a variable that names a security setting, but has the wrong letter
// case or one typo in the RAFTLOOKUPD_ prefix.
func (p *parser) checkPrefix(key, value string) {
	prefix, name, _ := strings.Cut(strings.ToUpper(key), "_")
	if _, near := spelling.Within(prefix+"_", envPrefix, 1); value == "" || !near {
		return
	}
	p.slips = append(p.slips, slip{
		at:    place{name: key},
		value: value,
		candidates: slices.DeleteFunc(slices.Clone(p.options), func(o option) bool {
			return !o.protects() || o.env() != envPrefix+name
		}),
		spell: option.env,
	})
}

// checkStrayWords rejects positional arguments that were meant to set one of raftlookupd's own
// settings. Other positional arguments are ignored, as in nsqlookupd. The argument is rejected even
// if the setting is given elsewhere, because a correctly written flag would have overridden that
// value.
func (p *parser) checkStrayWords(words []string) {
	for _, word := range words {
		for _, field := range strings.Fields(word) {
			name, value, _ := strings.Cut(strings.TrimLeftFunc(field, isDecoration), "=")
			if o, ok := p.ownSettingLike(name); ok {
				p.fail("%q is not a flag: did you mean -%s? Write one ASCII hyphen before the name", word, o.name)
				return
			}
			if path := firstFile(field, value); path != "" && p.hasOwnSettings(path) {
				p.fail("%q is neither a flag nor a value: did you mean -config=%s?", word, path)
				return
			}
			if isAuthFile(firstFile(field, value)) {
				p.slips = append(p.slips, slip{
					at:         place{name: word},
					candidates: []option{p.option("auth-file")},
					spell:      func(o option) string { return "-" + o.name },
				})
			}
		}
	}
}

// isDecoration reports whether r is a dash, quote, backslash or invisible character of any kind.
// Such characters end up before a flag's name when the flag is copied from a formatted page or
// quoted incorrectly.
func isDecoration(r rune) bool { return r > '~' || strings.ContainsRune(`-\'"`+"`", r) }

// ownSettingLike returns the setting that a stray argument appears to name. It considers only
// settings that nsqlookupd does not have.
func (p *parser) ownSettingLike(name string) (option, bool) {
	name = strings.TrimPrefix(strings.TrimRight(name, `:"'`), envPrefix)
	if strings.ContainsAny(name, "/.") {
		// The word is a path or a host name.
		return option{}, false
	}
	if o, ok := p.closestOption(name); ok {
		return o, !o.sharedWithNsqlookupd()
	}
	for _, o := range p.paraphrasedBy(name) {
		if !o.sharedWithNsqlookupd() {
			return o, true
		}
	}
	return option{}, false
}

// firstFile returns the first of the paths that is a regular file, or "".
func firstFile(paths ...string) string {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			return path
		}
	}
	return ""
}

// hasOwnSettings reports whether path is a configuration file that contains a setting specific to
// raftlookupd.
func (p *parser) hasOwnSettings(path string) bool {
	f, err := readFile(path)
	return err == nil && slices.ContainsFunc(p.options, func(o option) bool {
		_, set := f.values[o.key()]
		return set && !o.sharedWithNsqlookupd()
	})
}

// isAuthFile reports whether path is a TOML file with the entries of an auth file.
func isAuthFile(path string) bool {
	f, err := readFile(path)
	return err == nil && f.values["entry"] != nil
}
