package tomltext

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// maxProblems bounds the number of problems in an error, because finding the line of each one takes
// a scan of the file.
const maxProblems = 20

// Problems collects the errors in a TOML file, with their line numbers.
type Problems struct {
	Text  string
	found []problem
	more  int
}

type problem struct {
	// line is 0 if it is unknown.
	line int
	what string
}

// Add records a problem. The first argument is a list of strings that locate the problem, such as
// the components of a key. The file is searched for these strings in order, and the problem is
// reported at the line of the last one found.
func (p *Problems) Add(at []string, format string, args ...any) {
	if len(p.found) == maxProblems {
		p.more++
		return
	}
	p.found = append(p.found, problem{lineOf(p.Text, at), fmt.Sprintf(format, args...)})
}

// AddCaseClashes records the keys of a table that differ only in case, because the toml package decodes
// them into the same struct field, in random order. The keys outside any table have level 0.
func (p *Problems) AddCaseClashes(read toml.MetaData, level int) {
	spellings := make(map[string]string)
	for _, key := range read.Keys() {
		if len(key) <= level {
			clear(spellings) // Another table begins.
			continue
		}
		field := key[:level].String() + "." + strings.ToLower(key[level])
		if other, seen := spellings[field]; seen && other != key[level] {
			p.Add(key, "%s and %s differ only in case: use one spelling", other, key[level])
		}
		spellings[field] = key[level]
	}
}

// Err returns an error with one line per problem, in file order, or nil if there are none.
func (p *Problems) Err() error {
	slices.SortStableFunc(p.found, func(a, b problem) int {
		return cmp.Or(a.line-b.line, strings.Compare(a.what, b.what))
	})
	var errs []error
	for _, f := range p.found {
		if f.line > 0 {
			f.what = fmt.Sprintf("line %d: %s", f.line, f.what)
		}
		errs = append(errs, errors.New(f.what))
	}
	if p.more > 0 {
		errs = append(errs, fmt.Errorf("and %d more", p.more))
	}
	return errors.Join(errs...)
}

// lineOf searches for the parts in order, and returns the line of the last one found, or 0. The
// search is needed because the toml package does not report the positions of keys.
func lineOf(text string, parts []string) int {
	found := 0
	lines := strings.Split(text, "\n")
	for _, part := range parts {
		for i := max(found-1, 0); i < len(lines); i++ {
			if code, _, _ := strings.Cut(lines[i], "#"); mentions(code, part) {
				found = i + 1
				break
			}
		}
	}
	return found
}

// mentions reports whether a line contains the given string in quotes, or begins with it as a key
// or a table name.
func mentions(code, part string) bool {
	rest, begins := strings.CutPrefix(strings.TrimLeft(code, " \t["), part)
	return begins && part != "" && (rest == "" || strings.ContainsAny(rest[:1], " \t=.]")) ||
		strings.Contains(code, `"`+part+`"`) || strings.Contains(code, "'"+part+"'")
}
