package clustertest

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// A second cluster on the same machines has other ports, and an address without a port leads to the first.
func TestJoinWithoutAPort(t *testing.T) {
	const moved, refusal = "-gossip-address=:5163", "first has no port, and could lead to another cluster at port 4163"
	for name, c := range map[string]struct {
		flags     []string
		address   string
		isRefused bool
	}{
		"the default port":        {nil, "first", false},
		"a moved port":            {[]string{moved}, "first", true},
		"a moved port, and waits": {[]string{moved, "-bootstrap-expect=3"}, "first", true},
		"the port is given":       {[]string{moved}, "first:4163", false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				first, added := w.AddReplica("first"), w.AddReplica("added", c.flags...)
				w.Must(first.Start())
				w.Must(added.Start())
				w.Await("first leads", func() error { return first.Post("/topic/create?topic=orders") })
				_, err := added.Lookupctl("join", c.address)
				if !c.isRefused {
					w.Must(err)
					return
				}
				if err == nil || !strings.Contains(err.Error(), refusal) {
					w.Errorf("join: %v", err)
				}
				time.Sleep(time.Minute)
				status, err := first.Status()
				w.Must(err)
				if len(status.Members) != 1 {
					w.Errorf("the first cluster has %d members", len(status.Members))
				}
			})
		})
	}
}

func TestAdviceToReverseAJoinHasAMovedPort(t *testing.T) {
	simulate(t, func(w *world) {
		existing, added := w.AddReplica("existing", "-gossip-address=:5163"), w.AddReplica("added")
		w.Must(existing.Start())
		w.Must(added.Start())
		w.Await("existing leads", func() error { return existing.Post("/topic/create?topic=orders") })
		w.Await("added leads", func() error { return added.Post("/topic/create?topic=other") })
		_, byLookupctl := existing.Lookupctl("join", "added:4163")
		advice := regexp.MustCompile(`NEW_REPLICA join \S+:5163;`)
		for _, err := range []error{byLookupctl, existing.Post("/cluster/join?address=added:4163")} {
			if err == nil || !advice.MatchString(err.Error()) {
				w.Errorf("join: %v", err)
			}
		}
	})
}
