package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestAppliedIndex(t *testing.T) {
	log := map[uint64]raft.LogType{
		6:  raft.LogNoop,
		7:  raft.LogBarrier,
		8:  raft.LogCommand,
		9:  raft.LogNoop,
		10: raft.LogConfiguration,
		11: raft.LogNoop,
	}
	read := func(index uint64, entry *raft.Log) error {
		kind, ok := log[index]
		if !ok {
			return errors.New("log not found")
		}
		entry.Type = kind
		return nil
	}
	for name, c := range map[string]struct {
		queued, applied uint64
		want            uint64
	}{
		"everything is applied":       {5, 5, 5},
		"only Raft's own are between": {7, 5, 7},
		"a command is between":        {9, 5, 5},
		"it is a command":             {8, 7, 7},
		"after the command":           {9, 8, 9},
		"it is a configuration":       {10, 9, 9},
		"after the configuration":     {11, 10, 11},
		"the log cannot be read":      {12, 11, 11},
		"Raft has just counted it":    {8, 9, 9},
	} {
		if got := appliedIndex(c.queued, c.applied, read); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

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

func TestCurrentFingerprint(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		register(t, session(t, r, 1), "topic", "")
		awaitApplied(t, r)
		s := r.registry.State()
		at, fp, err := r.Fingerprint(context.Background(), 0)
		if err != nil || at != s.Index() || fp != s.Fingerprint() {
			t.Errorf("index %d, fingerprint %s, error %v; want %d, %s", at, fp, err, s.Index(), s.Fingerprint())
		}
	})
}

func TestPastFingerprints(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		want := make(map[uint64]fsm.Fingerprint)
		for i := range 10 {
			change(t, r, fsm.CreateTopic(fmt.Sprintf("topic-%d", i)))
			s := r.registry.State()
			want[s.Index()] = s.Fingerprint()
		}
		for index, fp := range want {
			if got := fingerprint(t, r, index); got != fp {
				t.Errorf("at %d: %s, want %s", index, got, fp)
			}
		}
		if got := fingerprint(t, r, 1); got != fsm.New().State().Fingerprint() {
			t.Errorf("before the first change: %s, want that of an empty registry", got)
		}
	})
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

func TestFingerprintNotReached(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		awaitApplied(t, r)
		ahead := r.registry.State().Index() + 2
		for _, index := range []uint64{ahead, 1 << 62} {
			if _, _, err := r.Fingerprint(context.Background(), index); !errors.Is(err, api.ErrNotReached) {
				t.Errorf("at %d: error %v, want ErrNotReached", index, err)
			}
		}
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if _, _, err := r.Fingerprint(ctx, ahead); !errors.Is(err, api.ErrNotReached) {
			t.Errorf("error %v, want ErrNotReached", err)
		}
	})
}

func TestFingerprintWaitsBriefly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		awaitApplied(t, r)
		next := r.registry.State().Index() + 1
		type answer struct {
			fp  fsm.Fingerprint
			err error
		}
		got := make(chan answer)
		go func() {
			_, fp, err := r.Fingerprint(context.Background(), next)
			got <- answer{fp, err}
		}()
		change(t, r, fsm.CreateTopic("topic"))
		if a := <-got; a.err != nil || a.fp != r.registry.State().Fingerprint() {
			t.Errorf("fingerprint %s, error %v", a.fp, a.err)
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
			if at := r.local.appliedIndex(); at < barrier {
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
