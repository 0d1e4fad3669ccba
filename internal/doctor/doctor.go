// Package doctor finds problems on a machine before a replica starts there (Machine), and in a cluster that runs
// (Cluster). It changes nothing, except that it writes a file into the data path for a moment.
//
// Each check is a small function that returns what it has found. Checks may block for name servers,
// disks and other machines.
package doctor

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Finding describes a problem, and what to do about it.
type Finding = api.Finding

// Report is the result of all checks.
type Report struct {
	Problems int       `json:"problems"`
	Warnings int       `json:"warnings"`
	Notes    int       `json:"notes,omitempty"`
	Findings []Finding `json:"findings"` // problems first
	Checks   []string  `json:"checks"`   // that were made

	NotChecked []string `json:"not_checked"` // with the reason

	// Steps names the checks that ran, for people. Checks may also list the areas that they cover.
	Steps []string `json:"-"`
}

// Check is one of the things that are looked at.
type Check struct {
	Name string
	Run  func(context.Context) []Finding // must return when the context ends
}

// Examine makes all checks at the same time, and returns when the last one is done. A check may take as long as limit.
func Examine(ctx context.Context, limit time.Duration, checks []Check) Report {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	found := make([][]Finding, len(checks))
	var wg sync.WaitGroup
	for i, c := range checks {
		wg.Go(func() { found[i] = c.Run(ctx) })
	}
	wg.Wait()
	r := Report{Findings: []Finding{}, Checks: []string{}, NotChecked: []string{}}
	for i, c := range checks {
		r.Checks = append(r.Checks, c.Name)
		r.Steps = append(r.Steps, c.Name)
		for _, f := range found[i] {
			f.Check, f.Kind, f.Where = c.Name, cmp.Or(f.Kind, c.Name), append([]string{}, f.Where...)
			f.Topics = append([]string{}, f.Topics...)
			r.Findings = append(r.Findings, f)
			switch f.Severity {
			case api.Problem:
				r.Problems++
			case api.Note:
				r.Notes++
			default:
				r.Warnings++
			}
		}
	}
	findings.Sort(r.Findings)
	return r
}

// always returns a check that blocks for nothing.
func always(f func() []Finding) func(context.Context) []Finding {
	return func(context.Context) []Finding { return f() }
}

// list returns the first names, and how many more there are.
func list(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
