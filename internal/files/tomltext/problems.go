package tomltext

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// maxProblems bounds the problems that an error names. Finding each line takes a walk through the text.
const maxProblems = 20

// Problems collects what is wrong with a text, and finds the lines.
type Problems struct {
	Text  string
	found []problem
	more  int
}

type problem struct {
	line int // 0 if it is not known
	what string
}

// Add adds a problem. at has texts that stand in the file one after another, such as the parts of a
// key. The last one that is found gives the line.
func (p *Problems) Add(at []string, format string, args ...any) {
	if len(p.found) == maxProblems {
		p.more++
		return
	}
	p.found = append(p.found, problem{lineOf(p.Text, at), fmt.Sprintf(format, args...)})
}

// Err returns one line for each problem, in the order of the file, or nil.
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

// lineOf returns the number of a line, or 0. It looks for the parts one after another, because
// package toml does not tell the lines of keys.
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

// mentions reports whether a line has the part in quotes, or begins with it as a key or as the name of a table.
func mentions(code, part string) bool {
	rest, begins := strings.CutPrefix(strings.TrimLeft(code, " \t["), part)
	return begins && part != "" && (rest == "" || strings.ContainsAny(rest[:1], " \t=.]")) ||
		strings.Contains(code, `"`+part+`"`) || strings.Contains(code, "'"+part+"'")
}
