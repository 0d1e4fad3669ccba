package config

import "fmt"

// place is where the operator has given a value.
type place struct {
	file string // "" for a flag or a variable
	line int    // 0 if it is not known
	name string // of the setting, as it is written there: -join, RAFTLOOKUPD_JOIN, join
}

func (p place) String() string {
	switch {
	case p.file == "":
		return p.name
	case p.line == 0:
		return p.file + ": " + p.name
	}
	return fmt.Sprintf("%s, line %d: %s", p.file, p.line, p.name)
}

// typed is a value as the operator has written it. Flags and the environment give strings; TOML
// gives also int64, bool and []any.
type typed struct {
	value any
	at    place
}

// given has the places of the settings that the operator has given a value.
type given map[string]place

// Given reports whether the operator has given the setting with that flag a value, be it the default.
func (g given) Given(name string) bool {
	_, ok := g[name]
	return ok
}

// Place returns where the setting with that flag was given, in the form in which it was written
// there. It is the flag if it was not given.
func (g given) Place(name string) string {
	if at, ok := g[name]; ok {
		return at.String()
	}
	return "-" + name
}
