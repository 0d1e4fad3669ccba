package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// If a write fails after the end of the log was removed, the library still counts the removed entries, and is stuck.
// With the watch the replica ends, and works after a restart.
func TestWriteFailsAfterATruncation(t *testing.T) {
	final, thirteen, _ := crashBranches(t)
	for name, c := range map[string]struct {
		passes int  // writes before the one that fails: the deletion, the entries
		lands  bool // all the same
	}{
		"the entries":                 {passes: 1},
		"the entries, which land":     {passes: 1, lands: true},
		"the deletion, which happens": {lands: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			dir := crashPath(t)
			var ended error
			fault := &plainraft.FaultLog{}
			n := startCrashNodeOn(t, dir, crashOptions{
				trailing: trailingLogs,
				wrap: func(log raft.LogStore) raft.LogStore {
					fault.LogStore = log
					return &storage.TruncationWatch{LogStore: fault, Dir: dir, Failed: func(err error) { ended = err }}
				},
			})
			n.append(final, 2, 1, 12, 12)
			n.append(thirteen, 3, 13, 16, 12)
			writes := 0
			fault.SetFault(func(write func() error) error {
				if writes++; writes <= c.passes {
					return write()
				}
				if c.lands {
					return errors.Join(write(), plainraft.ErrInjected)
				}
				return plainraft.ErrInjected
			})
			if n.append(final, 4, 13, 14, 12).Success {
				t.Error("the entries were taken")
			}
			fault.SetFault(nil)
			if ended == nil || !strings.Contains(ended.Error(), dir) || !strings.Contains(ended.Error(), "free up space") {
				t.Errorf("it ended with %v", ended)
			}
			n.close()
			n = startCrashNode(t, dir, trailingLogs, nil, false)
			defer n.close()
			if err := n.lead(final, 6, 1); err != nil {
				t.Errorf("after a start: %v", err)
			}
		})
	}
}

// A leader that was cut off has uncommitted entries, which are replaced when it is back. Its disk fails once during
// that.
func TestReplicaEndsWhenItsTruncationFails(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		var sick int
		var old *Replica
		var own uint64
		eventually.True(t, 2*eventually.Soon, "a leader that is cut off writes an entry", func() error {
			c.heal()
			sick = c.choose("leader")
			old = c.replicas[sick]
			own = old.raft.LastIndex() + 1
			c.cutOff(old)
			if err := old.raft.Apply(fsm.EncodeCommands(), eventually.Soon).Error(); old.raft.LastIndex() < own {
				return fmt.Errorf("it was deposed before: %w", err)
			}
			return nil
		})
		next := c.leader(c.others(sick)...)
		change(t, next, fsm.CreateTopic("instead"))
		eventually.True(t, eventually.Soon, "the others' log is longer", func() error {
			if at := next.raft.LastIndex(); at >= own {
				return nil
			}
			return errors.Join(errors.New("it is not"), next.Change(t.Context(), fsm.CreateTopic("instead")))
		})
		c.disks[sick].failAfter(1, plainraft.ErrInjected) // The truncation succeeds.
		c.heal()
		select {
		case err := <-old.Failed():
			if !strings.Contains(err.Error(), "truncated entries") {
				t.Errorf("it ends with %v", err)
			}
		case <-time.After(eventually.Soon):
			t.Error("it does not end")
		}
	})
}
