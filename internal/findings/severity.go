package findings

import (
	"cmp"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Sort orders findings by severity, the most severe first. It is stable.
func Sort(found []api.Finding) {
	slices.SortStableFunc(found, func(a, b api.Finding) int {
		return cmp.Compare(b.Severity.Level(), a.Severity.Level())
	})
}

// WithoutNotes returns the problems and warnings in found.
func WithoutNotes(found []api.Finding) []api.Finding {
	return slices.DeleteFunc(slices.Clone(found), func(f api.Finding) bool { return f.Severity == api.Note })
}
