package doctor

import (
	"cmp"
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Finding describes a problem and how to fix it.
type Finding = api.Finding

// Report is the result of all checks.
type Report struct {
	Problems int `json:"problems"`
	Warnings int `json:"warnings"`
	Notes    int `json:"notes,omitempty"`
	// Findings is sorted by severity, the most severe first.
	Findings []Finding `json:"findings"`
	// Checks lists the possible values of Finding.Check, for scripts.
	Checks []string `json:"checks"`
	// NotChecked describes the checks that were skipped, and why.
	NotChecked []string `json:"not_checked"`
	// Read lists the files of this machine's systemd service that were checked.
	Read []string `json:"read,omitempty"`

	// Steps lists the checks that ran, for display. The list is a subset of Checks.
	Steps []string `json:"-"`
}

// Check is one named diagnostic.
type Check struct {
	Name string
	// Run must return when its context is canceled.
	Run func(context.Context) []Finding
}

// Examine runs all checks concurrently and collects their findings. timeout bounds the duration of
// each check.
func Examine(ctx context.Context, timeout time.Duration, checks []Check) Report {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	found := await.Map(checks, func(c Check) []Finding { return c.Run(ctx) })
	r := Report{Findings: []Finding{}, Checks: []string{}, NotChecked: []string{}}
	for i, c := range checks {
		r.Checks = append(r.Checks, c.Name)
		r.Steps = append(r.Steps, c.Name)
		for _, f := range found[i] {
			f.Check = c.Name
			f.Kind = cmp.Or(f.Kind, c.Name)
			f.Where = append([]string{}, f.Where...)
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

// nonBlocking adapts a check that needs no context.
func nonBlocking(f func() []Finding) func(context.Context) []Finding {
	return func(context.Context) []Finding { return f() }
}

// maxNames is the number of names after which a list is abbreviated.
const maxNames = 5
