package findings

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestCannotLead(t *testing.T) {
	for want, m := range map[string]api.Member{
		"": {
			Alive:   true,
			Health:  "healthy",
			Lag:     FarBehind - 1,
			Fitness: api.Fitness{WriteMS: 999},
		},
		"does not answer":              {Health: "healthy"},
		"its disk is full":             {Alive: true, Health: "its disk is full"},
		"lacks 1000 log entries":       {Alive: true, Health: "healthy", Lag: FarBehind},
		"a write to its disk takes 1s": {Alive: true, Health: "healthy", Fitness: api.Fitness{WriteMS: 1000}},
	} {
		if got := CannotLead(m); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
