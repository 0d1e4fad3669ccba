package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/pace"
	"github.com/raftlookupd/raftlookupd/internal/testkit/parallel"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// hang returns a fault that blocks all writes until release is called. Then each write has the given outcome.
func hang(outcome func(write func() error) error) (fault func(write func() error) error, release func()) {
	released := make(chan struct{})
	return func(write func() error) error {
		<-released
		return outcome(write)
	}, func() { close(released) }
}

func lands(write func() error) error { return write() }
func isLost(func() error) error      { return plainraft.ErrInjected }

// shortWriteLimit gives the watchdog a limit that a test can wait for.
func shortWriteLimit(w *storage.WatchedLog) { w.Limit = pace.Of(2 * time.Second) }

// noWriteLimit makes the watchdog wait for each write.
func noWriteLimit(w *storage.WatchedLog) { w.Limit = time.Hour }

// A leader whose write hangs stops its heartbeats long before the watchdog ends it. The others elect a leader. The
// replica follows that one once its disk works again.
func TestHungLeaderFallsSilent(t *testing.T) {
	parallel.Test(t)
	c := newFaultyCluster(t, noWriteLimit)
	sick := c.choose("leader")
	fault, release := hang(lands)
	c.logs[sick].SetFault(fault)
	eventually.True(t, 2*eventually.Soon, "another leads and commits", func() error {
		r := c.others(sick)[0]
		if err := r.Change(t.Context(), fsm.CreateTopic("meanwhile")); err != nil {
			return err
		}
		if r.leadership.Term().Leader == c.replicas[sick].ID() {
			return errors.New("the replica leads whose disk hangs")
		}
		return nil
	})
	if s, err := c.replicas[sick].reads.ReadFresh(t.Context(), consistency.Leader, ""); err == nil &&
		!exists(s, "meanwhile") {
		t.Error("it answers as the leader after another was elected")
	}
	if len(c.replicas[sick].Failed()) > 0 {
		t.Errorf("it was told before: %v", <-c.replicas[sick].Failed())
	}
	c.logs[sick].SetFault(nil)
	release()
	eventually.True(t, 2*eventually.Soon, "it follows", func() error {
		return c.replicas[sick].Change(t.Context(), fsm.CreateTopic("later"))
	})
	c.checkSameState()
}
