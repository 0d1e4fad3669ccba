package gossip

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/output"
)

// A replica without the gossip key reports what it lacks until it gets the key. It must not log
// that no replica responds.
func TestReplicaWithoutTheKey(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		key := keys.Ring{}.With(keys.New())
		var with, late keys.Store
		with.SetFile(key)
		a := startNode(t, h, "a", func(c *Callbacks) { c.Keys = &with })
		var log output.Text
		var reason atomic.Pointer[string]
		reason.Store(new("the certificate is missing"))
		b, err := Start(Config{Host: h, Bind: "127.0.0.1:0", Advertise: "127.0.0.1"}, Callbacks{
			Describe: func() Meta { return Meta{ID: "b", Name: "b"} },
			Learn:    func(Member) {},
			Keys:     &late,
			Diagnose: func(context.Context, []string) string { return "" },
		}, NewMembers(), slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		b.AddSeeds(a.Address)
		ctx, cancel := context.WithCancel(t.Context())
		joined := make(chan error, 1)
		fetch := func(context.Context, []string) (bool, string) { return false, *reason.Load() }
		go func() { joined <- b.KeepJoining(ctx, fetch) }()
		await := func(want string) {
			t.Helper()
			eventually.True(t, eventually.Soon, "it says "+want, func() error {
				if why := b.JoinProblem(); why != want {
					return errors.New(why)
				}
				return nil
			})
		}
		await(*reason.Load())
		reason.Store(new(""))
		await(lacksKey)
		late.SetFile(key)
		b.Rekey()
		b.JoinSoon()
		await("")
		cancel()
		// Stop everything before reading the log.
		if err := errors.Join(<-joined, b.Close()); err != nil {
			t.Error(err)
		}
		if lines := log.String(); strings.Contains(lines, "no replica responds") ||
			strings.Count(lines, "this replica cannot join") != 2 {
			t.Error(lines)
		}
	})
}

// Two members that have missed a key rotation find each other, and must still ask for the new keys.
func TestMembersWithOldKeysFetchNewOnes(t *testing.T) {
	simulate(t, func(t *testing.T, h host.Host) {
		var current keys.Store
		current.SetFile(keys.Ring{}.With(keys.New()))
		leader := startNode(t, h, "leader", func(c *Callbacks) { c.Keys = &current })
		peer, _ := startMember(t, h, "peer", "prod")
		ctx, cancel := context.WithTimeout(t.Context(), eventually.Soon)
		defer cancel()
		var asked []string
		me := startNode(t, h, "me", func(c *Callbacks) {
			c.Describe = func() Meta { return Meta{ID: "me", Name: "me", Cluster: "prod"} }
			c.Servers = func() map[string]bool { return map[string]bool{"me": true, "peer": true, "leader": true} }
			c.Known = func(string) string { return "" }
		})
		fetch := func(_ context.Context, addresses []string) (bool, string) {
			asked = addresses
			cancel()
			return false, ""
		}
		me.AddSeeds(peer.Address, leader.Address)
		briefly, end := context.WithTimeout(t.Context(), joinPauseMin)
		defer end()
		if err := me.KeepJoining(briefly, nil); err != nil {
			t.Errorf("without a way to fetch keys: %v", err)
		}
		if err := me.KeepJoining(ctx, fetch); err != nil || len(asked) != 1 || asked[0] != leader.Address {
			t.Errorf("fetched keys from %v, want %s (%v)", asked, leader.Address, err)
		}
	})
}
