package ctl

import (
	"cmp"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/lib/spelling"
)

// maxSuggestions is the maximum number of names that an error suggests or lists.
const maxSuggestions = 10

// suggestNames returns a hint for an error about an unknown name. If the name looks like a typo,
// the hint suggests the closest of the known names. Otherwise, the hint consists of the label and
// the first few known names.
func suggestNames(name, label string, names []string) string {
	if closest := closestNames(name, names); len(closest) > 0 {
		return "did you mean " + strings.Join(closest[:min(len(closest), maxSuggestions)], " or ") + "?"
	}
	return label + ": " + cmp.Or(output.Abbreviate(names, maxSuggestions), "none")
}

// closestNames returns the names with the smallest edit distance to the given name, ignoring case.
// One edit is allowed for every three characters, up to a maximum of three edits.
func closestNames(name string, names []string) []string {
	name = strings.ToLower(name)
	best := min(len(name)/3, 3)
	var closest []string
	for _, candidate := range names {
		distance, near := spelling.Within(name, strings.ToLower(candidate), best)
		if near && distance < best {
			best, closest = distance, nil
		}
		if near {
			closest = append(closest, candidate)
		}
	}
	return closest
}
