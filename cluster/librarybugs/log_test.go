package librarybugs

import (
	"fmt"
	"os"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// proof skips a test unless the proofs were asked for.
func proof(t *testing.T) {
	t.Helper()
	if os.Getenv("LIBRARY_PROOFS") != "1" {
		t.Skip("make library-proofs runs it")
	}
	t.Parallel()
}

// blockedFSM is a state machine that applies nothing until it is released.
type blockedFSM struct {
	plainraft.IdleFSM
	release chan struct{}
}

func (m blockedFSM) Apply(*raft.Log) any {
	<-m.release
	return nil
}

// isResolved reports whether a future of the library has its result. Waiting for the result could leave a goroutine for
// ever.
func isResolved(f raft.ApplyFuture) bool {
	return reflect.ValueOf(f).Elem().FieldByName("errCh").Len() > 0
}

// hashicorp/raft issue 498: if Raft stops before committed entries are applied, their futures never resolve.
func TestPlainFutureNeverResolves(t *testing.T) {
	proof(t)
	m := blockedFSM{release: make(chan struct{})}
	node := plainraft.Start(t, plainraft.Options{Machine: m})
	node.Lead()
	var futures []raft.ApplyFuture
	for range 40 { // each handed over by itself; the library drops them with one chance in two
		before := node.LastIndex()
		futures = append(futures, node.Apply([]byte("entry"), eventually.Soon))
		eventually.True(t, eventually.Soon, "committed and handed over", func() error {
			if index, last := node.AppliedIndex(), node.LastIndex(); last == before || index < last {
				return fmt.Errorf("handed over up to %d of %d, %d before", index, last, before)
			}
			return nil
		})
	}
	stopped := node.Shutdown()
	close(m.release)
	if err := stopped.Error(); err != nil {
		t.Fatal(err)
	}
	forgotten := 0
	for _, f := range futures {
		if !isResolved(f) {
			forgotten++
		}
	}
	if forgotten == 0 {
		t.Error("every future was resolved: does the library tell those whose entries it drops?")
	}
}

// overwriteFirst returns a message from the leader of another cluster that replaces the first entry.
func overwriteFirst(from string) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: plainraft.HeaderOf(from),
		Term:      100,
		Entries:   plainraft.EntriesOf(100, 1, 1),
	}
}

// hashicorp/raft issue 643: servers do not know their cluster. If the address of a server now belongs to one of another
// cluster, the old leader can depose that cluster's leader and replace committed entries.
func TestPlainRaftObeysAnotherCluster(t *testing.T) {
	proof(t)
	node := plainraft.Start(t, plainraft.Options{})
	node.Lead()
	node.Write()
	committed := node.CommitIndex()
	answer := plainraft.NewClient(t).Append(node, overwriteFirst("foreign"))
	var first raft.Log
	if err := node.Log.GetLog(1, &first); err != nil {
		t.Fatal(err)
	}
	if !answer.Success || first.Term != 100 || node.LastIndex() >= committed {
		t.Errorf("answered %+v, %d entries, the first of term %d; %d were committed: does the library refuse it?",
			answer, node.LastIndex(), first.Term, committed)
	}
}

// countedSnapshots counts the snapshots that are begun.
type countedSnapshots struct {
	raft.SnapshotStore
	begun atomic.Int64
}

func (c *countedSnapshots) Create(v raft.SnapshotVersion, index, term uint64, conf raft.Configuration, at uint64,
	trans raft.Transport) (raft.SnapshotSink, error) {
	c.begun.Add(1)
	return c.SnapshotStore.Create(v, index, term, conf, at, trans)
}

// deposedFollower returns a leader and a follower that was a leader before. The follower's log has uncommitted entries
// that reach beyond the leader's snapshot.
func deposedFollower(
	t *testing.T,
	config func(*raft.Config),
) (leader, follower *plainraft.Node, installed *countedSnapshots) {
	leader = plainraft.Start(t, plainraft.Options{ID: "leader", Config: config})
	leader.Lead()
	var first raft.Log
	if err := leader.Log.GetLog(1, &first); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		leader.Write()
	}
	if err := leader.Raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	log := raft.NewInmemStore()
	if err := log.StoreLogs(append([]*raft.Log{&first}, plainraft.EntriesOf(1, 2, 100)...)); err != nil {
		t.Fatal(err)
	}
	installed = &countedSnapshots{SnapshotStore: raft.NewInmemSnapshotStore()}
	follower = plainraft.Start(t, plainraft.Options{ID: "follower", Log: log, Snapshots: installed, Config: config})
	// The leader begins with it at the end of its own log, as after an election.
	if err := leader.AddNonvoter(follower.ID, follower.Address, 0, eventually.Soon).Error(); err != nil {
		t.Fatal(err)
	}
	return leader, follower, installed
}

// hashicorp/raft issue 697: the follower needs an entry that the leader has removed. It gets the snapshot instead,
// which does not remove its uncommitted entries, and then the same snapshot again, without end.
func TestPlainFollowerLoopsOnSnapshots(t *testing.T) {
	proof(t)
	leader, follower, installed := deposedFollower(t, func(c *raft.Config) { c.TrailingLogs = 1 })
	eventually.True(t, eventually.Soon, "snapshots again and again", func() error {
		if n := installed.begun.Load(); n < 5 {
			return fmt.Errorf("%d", n)
		}
		return nil
	})
	if err := follower.Has(leader); err == nil {
		t.Error("the follower has caught up: does a snapshot remove its tail now?")
	}
}
