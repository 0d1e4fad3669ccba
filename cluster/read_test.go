package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

func fingerprint(t testing.TB, r *Replica, index uint64) fsm.Fingerprint {
	t.Helper()
	at, fp, err := r.Fingerprint(context.Background(), index)
	if err != nil {
		t.Fatalf("at %d: %v", index, err)
	}
	if index > 0 && at != index {
		t.Errorf("asked for %d, answered for %d", index, at)
	}
	return fp
}

func TestFingerprintTooOld(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		first := openReady(t, cfg)
		populate(t, first)
		compact(t, first)
		old := first.registry.State().Index() - 1
		mustClose(t, first)
		r := openReady(t, cfg)
		if _, _, err := r.Fingerprint(context.Background(), old); !errors.Is(err, fsm.ErrIndexTooOld) {
			t.Errorf("error %v, want ErrIndexTooOld", err)
		}
	})
}

// Raft's own entries do not change the registry's fingerprint.
func TestFingerprintAtABarrier(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		change(t, r, fsm.CreateTopic("topic"))
		awaitApplied(t, r)
		awaitFormat(t, r)
		before := r.registry.State()
		future := r.raft.Barrier(eventually.Soon)
		if err := future.Error(); err != nil {
			t.Fatal(err)
		}
		barrier := future.(raft.IndexFuture).Index()
		if barrier <= before.Index() {
			t.Fatalf("the barrier is entry %d, the registry at %d", barrier, before.Index())
		}
		eventually.True(t, eventually.Soon, "the barrier counts as applied", func() error {
			if at := r.raftStats.AppliedIndex(); at < barrier {
				return fmt.Errorf("entry %d does", at)
			}
			return nil
		})
		if got := fingerprint(t, r, barrier); got != before.Fingerprint() {
			t.Errorf("fingerprint %s, want %s", got, before.Fingerprint())
		}
		if _, _, err := r.Fingerprint(context.Background(), barrier+1); !errors.Is(err, api.ErrNotReached) {
			t.Errorf("error %v, want ErrNotReached", err)
		}
	})
}
