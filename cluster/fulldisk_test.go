package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// checkFull waits until the replica reports a full disk, and checks that it accepts only nsqds then.
func checkFull(t *testing.T, r *Replica, s *local.Session) {
	t.Helper()
	eventually.True(t, eventually.Soon, "not ready", func() error {
		if ready, reason := r.Ready(); ready || !strings.Contains(reason, "disk is full") {
			return fmt.Errorf("ready %v, reason %q", ready, reason)
		}
		return nil
	})
	register(t, s, "held", "")
	if err := r.Change(t.Context(), fsm.CreateTopic("refused")); !errors.Is(err, api.ErrDiskFull) {
		t.Errorf("a change: error %v, want ErrDiskFull", err)
	}
	session(t, r, 9)
}

// A single replica with a full disk keeps serving reads and holds no further elections. It accepts changes again when
// there is space.
func TestSingleReplicaSurvivesAFullDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s := session(t, r, 1)
		register(t, s, "before", "")
		awaitApplied(t, r)
		disk.fill()
		register(t, s, "told-ok", "")
		checkFull(t, r, s)
		const probes = 6 // Each probe for free space is two writes.
		term, failed := r.raft.CurrentTerm(), disk.faults()
		time.Sleep(probes * storage.DiskRetry)
		if r.raft.CurrentTerm() != term || disk.faults()-failed > 2*probes {
			t.Errorf("%d elections and %d writes while the disk is full",
				r.raft.CurrentTerm()-term, disk.faults()-failed)
		}
		start := time.Now()
		if !lists(read(t, r), "before", 1) {
			t.Error("a lookup lacks what was there")
		}
		if took := time.Since(start); took > reads.ReadWait {
			t.Errorf("a lookup took %s", took)
		}
		disk.repair()
		eventually.True(t, eventually.Soon, "a change", func() error {
			return r.Change(t.Context(), fsm.CreateTopic("after"))
		})
		waitReady(t, r)
		time.Sleep(time.Second) // The sessions send what they have held back.
		if state := read(t, r); !lists(state, "told-ok", 1) || !lists(state, "held", 1) {
			t.Error("what was acknowledged before is lost")
		}
		if len(r.Failed()) > 0 {
			t.Errorf("it ended: %v", <-r.Failed())
		}
	})
}
