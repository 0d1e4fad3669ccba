package findings

import (
	"cmp"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Sort orders findings by severity, the most severe first. The sort is stable.
func Sort(found []api.Finding) {
	slices.SortStableFunc(found, func(a, b api.Finding) int {
		return cmp.Compare(b.Severity.Level(), a.Severity.Level())
	})
}

// WithoutNotes returns only the findings that are problems or warnings.
func WithoutNotes(found []api.Finding) []api.Finding {
	return slices.DeleteFunc(slices.Clone(found), func(f api.Finding) bool { return f.Severity == api.Note })
}
