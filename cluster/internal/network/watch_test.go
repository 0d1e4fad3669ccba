package network

import (
	"context"
	"log/slog"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// scene is a replica whose machine, at 10.0.0.1, is about to get another address.
type scene struct {
	Watcher
	machine *simnet.Machine
}

func (s *scene) respondAt(address string) {
	s.Probe = func(context.Context, []string) []string { return []string{address} }
}

// meet makes a replica with a loopback address see one on another machine.
func (s *scene) meet(alive bool) {
	s.Gossip.Advertise, s.ClusterAdvertise, s.OnPeerElsewhere = "127.0.0.1", "127.0.0.1", func() {}
	s.Members.Put(gossip.Member{Meta: gossip.Meta{ID: "r2"}, Gossip: "10.0.0.2:4163", Alive: alive, Gone: time.Now()})
}

func TestWhenTheWatcherRestarts(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(s *scene)
		restarts bool
	}{
		"the address has changed": {func(*scene) {}, true},
		"the disk has failed":     {func(s *scene) { s.Space.Note(syscall.EIO) }, false},
		"the address returns during the probe": {func(s *scene) {
			s.Probe = func(_ context.Context, others []string) []string {
				s.machine.SetAddrs("10.0.0.9", "10.0.0.1")
				return others
			}
		}, false},
		"the name for gossip does not resolve": {func(s *scene) {
			s.Gossip.Advertise, s.Gossip.Given = "gone", true
		}, false},
		"only a replica on this machine responds": {func(s *scene) {
			s.Seeds = func() []string { return []string{"gone:4163"} }
			s.respondAt("127.0.0.1:4173")
		}, false},
		"only a replica outside -join responds": {func(s *scene) {
			s.Seeds = func() []string { return []string{"gone:4163"} }
		}, true},
		"a replica responds only over another route": {func(s *scene) {
			s.Probe = func(context.Context, []string) []string {
				s.machine.SetAddrs("10.0.0.9", "fd77::1")
				return []string{"[fd77::2]:4163"}
			}
		}, false},
		"a replica elsewhere, and a configured loopback address": {func(s *scene) {
			s.meet(true)
			s.OnPeerElsewhere = nil
		}, false},
		"a replica elsewhere":      {func(s *scene) { s.meet(true) }, true},
		"a dead replica elsewhere": {func(s *scene) { s.meet(false) }, false},
		"a replica elsewhere, and a failed disk": {func(s *scene) {
			s.meet(true)
			s.Space.Note(syscall.EIO)
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			machine, restarts := simnet.New(1).Add("r1", "10.0.0.1"), false
			s := scene{machine: machine, Watcher: Watcher{
				Host:       machine.Host(),
				Space:      storage.NewSpace(),
				Members:    gossip.NewMembers(),
				Seeds:      func() []string { return []string{"10.0.0.2:4163"} },
				Resolve:    func(context.Context, string) []netip.Addr { return nil },
				Replicates: func() bool { return true },
				Restart:    func() { restarts = true },
				Conditions: &diag.Conditions{},
				Log:        slog.New(slog.DiscardHandler),
			}}
			s.Gossip.Bind = "0.0.0.0:4163"
			s.respondAt("10.0.0.2:4163")
			c.change(&s)
			s.FindAddress(t.Context(), s.Host, s.Seeds(), s.Resolve)
			machine.SetAddrs("10.0.0.9")
			ctx, cancel := context.WithTimeout(t.Context(), 2*addressInterval+time.Second)
			defer cancel()
			if err := s.Run(ctx); err != nil || restarts != c.restarts {
				t.Errorf("%s: restart %v (%v), want %v", name, restarts, err, c.restarts)
			}
		})
	}
}
