package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

func TestNotReadyBeforeItHasCaughtUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		disk.hangAfter(writesBeforeFirstEntry + 1) // The first entry is the configuration.
		r := open(t, cfg)
		if _, err := r.Read(context.Background(), ""); !errors.Is(err, api.ErrNotReady) {
			t.Errorf("error %v, want ErrNotReady", err)
		}
		if ready, reason := r.Ready(); ready || reason == "" {
			t.Errorf("ready %v, reason %q", ready, reason)
		}
		if asOf := r.reads.FreshAsOf(); !asOf.IsZero() {
			t.Errorf("fresh as of %s ago", time.Since(asOf))
		}
		if !r.Admits() {
			t.Error("an nsqd must be able to register in the meantime")
		}
		register(t, session(t, r, 1), "topic", "")
		disk.repair()
		waitReady(t, r)
		if !lists(read(t, r), "topic", 1) {
			t.Error("what came early is missing")
		}
	})
}

// A replica that is not ready serves lookups while its registry can be trusted, unless it stands aside.
func TestReadyForLookupsWithoutBeingReady(t *testing.T) {
	for name, c := range map[string]struct {
		mode  api.WithoutQuorum
		fault func(*Replica)
		want  bool
	}{
		"the disk is full":         {fault: func(*Replica) {}, want: true},
		"for a long time":          {fault: func(*Replica) { time.Sleep(time.Minute) }, want: true},
		"with a partial view":      {mode: api.WithoutQuorumServe, fault: func(*Replica) { time.Sleep(time.Minute) }},
		"the registry differs":     {fault: func(r *Replica) { r.dispatcher.Diverges.Store(true) }},
		"Raft has stopped":         {fault: func(r *Replica) { r.raft.Shutdown() }},
		"lookups require a leader": {fault: func(r *Replica) { r.settings.ReadsNeedLeader = true }},
	} {
		runInBubble(t, name, func(t *testing.T) {
			cfg := testConfig(t)
			cfg.WithoutQuorum = c.mode
			disk := withDisk(t, &cfg)
			r := openReady(t, cfg)
			s := session(t, r, 1)
			awaitApplied(t, r)
			disk.fill()
			s.Register("topic", "")
			eventually.True(t, eventually.Soon, "the replica is not ready", func() error {
				if ok, _ := r.Ready(); ok || r.terms.Term().HasLeader() {
					return errors.New("it is ready, or has a leader")
				}
				return nil
			})
			c.fault(r)
			if got, reason := r.ReadyForLookups(); got != c.want {
				t.Errorf("ready for lookups: %v (%s)", got, reason)
			}
		})
	}
}
