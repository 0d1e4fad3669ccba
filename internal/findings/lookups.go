package findings

import "github.com/raftlookupd/raftlookupd/internal/api"

// lookupState says where lookups still work, as a clause of a sentence.
func lookupState(s *api.Status) string {
	var failing []string
	serving := false
	for _, m := range s.Members {
		switch {
		case !m.Alive:
		case m.LookupsFail:
			failing = append(failing, m.Name)
		default:
			serving = true
		}
	}
	switch {
	case len(failing) == 0:
		return "lookups go on"
	case !serving:
		return "lookups fail"
	}
	return "lookups fail at " + listed(failing)
}
