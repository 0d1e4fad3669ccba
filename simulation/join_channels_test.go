package simulation_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

func TestJoinCreatesTheChannelsThatAnAbandonedClusterLacked(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flags     []string
		prepare   func(one, other *simulation.Nsqd)
		isRefused bool
		want      string
	}{
		"by default":          {want: "audit:0 billing:0"},
		"skipping nsqds":      {flags: []string{"--skip-nsqds"}, want: "billing:0"},
		"refused by the nsqd": {isRefused: true, want: "billing:0"},
		// With no nsqd left to lack local, the strayed one gets it, as it would have by its own fetch.
		"deleted on the nsqds": {want: "billing:0 local:0", prepare: func(one, other *simulation.Nsqd) {
			one.Delete("orders", "audit")
			other.Delete("orders", "audit")
			time.Sleep(time.Second)
			one.Stop()
			other.Stop()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, 1, func(w *simulation.World) {
				s := &site{World: w, c: w.StartCluster(1)}
				// The channel local is on one of two hosts.
				one, other := s.start("one"), s.start("other")
				subscribe(one, "audit", "billing")
				subscribe(other, "audit", "billing")
				subscribe(one, "local")
				if c.prepare != nil {
					c.prepare(one, other)
				}
				s.nsqd = s.start("strayed")

				lone := w.AddReplica("lone")
				w.Must(lone.Start())
				w.Await("it takes writes", func() error { return lone.Post("/topic/create?topic=orders") })
				s.nsqd.SetLookupds(lone.TCPAddress())
				time.Sleep(time.Second)
				subscribe(s.nsqd, "billing")
				time.Sleep(5 * time.Second)
				if c.isRefused {
					s.nsqd.Intercept(func(*http.Request, func()) { panic(http.ErrAbortHandler) })
				}
				_, err := lone.Lookupctl(append([]string{"join", "r1"}, c.flags...)...)
				if (err != nil) != c.isRefused ||
					(c.isRefused && !strings.HasSuffix(err.Error(), " channel create orders audit`")) {
					w.Errorf("join returned %v", err)
				}
				s.expect(0, c.want)
			})
		})
	}
}
