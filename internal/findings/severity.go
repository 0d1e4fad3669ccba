package findings

import (
	"cmp"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// The severities of a finding.
const (
	// Problem means that something does not work, or is about to fail.
	Problem = "problem"
	// Warning means that the cluster works, but less well or less safely than it could.
	Warning = "warning"
	// Note is information that may well be intended. It colors nothing, is not logged, raises no
	// alert and does not change the exit code of lookupctl doctor.
	Note = "note"
)

// Level returns the value of the metric raftlookupd_finding for a severity. A note is 0, because
// alert rules fire on any value above 0.
func Level(severity string) int {
	switch severity {
	case Problem:
		return 2
	case Warning:
		return 1
	}
	return 0
}

// Sort orders findings by severity, the most severe first. It is stable.
func Sort(found []api.Finding) {
	slices.SortStableFunc(found, func(a, b api.Finding) int {
		return cmp.Compare(Level(b.Severity), Level(a.Severity))
	})
}

// WithoutNotes returns the problems and warnings in found.
func WithoutNotes(found []api.Finding) []api.Finding {
	return slices.DeleteFunc(slices.Clone(found), func(f api.Finding) bool { return f.Severity == Note })
}
