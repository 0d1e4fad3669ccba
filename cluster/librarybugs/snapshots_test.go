package librarybugs

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// The main loop of a follower reads a snapshot from the network, and answers nothing else until it has all of it.
func TestPlainFollowerWaitsForASnapshot(t *testing.T) {
	proof(t)
	node, leader, other := plainraft.Start(t, plainraft.Options{}), plainraft.NewClient(t), plainraft.NewClient(t)
	data, sending := io.Pipe()
	installed, answered := make(chan error, 1), make(chan struct{})
	go func() {
		installed <- leader.InstallSnapshot(node.ID, node.Address, &raft.InstallSnapshotRequest{
			RPCHeader:       plainraft.HeaderOf("a"),
			SnapshotVersion: 1,
			Term:            1,
			LastLogIndex:    7,
			Size:            1 << 20,
			Configuration:   raft.EncodeConfiguration(raft.Configuration{}),
		}, new(raft.InstallSnapshotResponse), data)
	}()
	if _, err := sending.Write(make([]byte, 64<<10)); err != nil {
		t.Fatal(err)
	}
	eventually.True(t, eventually.Soon, "the term of the snapshot", func() error {
		if node.CurrentTerm() != 1 {
			return errors.New("it has not begun")
		}
		return nil
	})
	go func() {
		other.Append(node, &raft.AppendEntriesRequest{
			RPCHeader: plainraft.HeaderOf("a"),
			Term:      1,
			Entries:   plainraft.EntriesOf(1, 1, 1),
		})
		close(answered)
	}()
	if plainraft.BecomesTrue(time.Second, func() bool { return isClosed(answered) }) {
		t.Error("it takes entries while a snapshot comes in")
	}
	_ = sending.CloseWithError(io.ErrUnexpectedEOF)
	if <-installed == nil {
		t.Error("half a snapshot was taken")
	}
	<-answered
}

// A request that cannot be decoded ends the process of the node. The test runs itself in a process of its own for that.
func TestPlainNodeEndsWithABrokenRequest(t *testing.T) {
	proof(t)
	const child = "LIBRARY_PROOFS_CHILD"
	if os.Getenv(child) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestPlainNodeEndsWithABrokenRequest$")
		cmd.Env = append(os.Environ(), child+"=1")
		if said, err := cmd.CombinedOutput(); err == nil ||
			!strings.Contains(string(said), "failed to decode configuration") {
			t.Errorf("it ends with %v and says %s: does it bear the request?", err, said)
		}
		return
	}
	node, leader := plainraft.Start(t, plainraft.Options{}), plainraft.NewClient(t)
	_ = leader.InstallSnapshot(node.ID, node.Address, &raft.InstallSnapshotRequest{
		RPCHeader:       plainraft.HeaderOf("a"),
		SnapshotVersion: 1,
		Term:            1,
		LastLogIndex:    7,
		Size:            1,
	}, new(raft.InstallSnapshotResponse), strings.NewReader("x"))
}

// After failed calls a leader waits longer and longer before it sends to a follower again, though
// the network has healed.
func TestPlainReplicationPausesAfterFailures(t *testing.T) {
	proof(t)
	var cut atomic.Bool
	leader, follower := plainraft.Pair(t, func(s raft.StreamLayer) raft.Transport {
		return failing{plainraft.Transport(s, plainraft.CallTimeout), &cut}
	})
	cut.Store(true)
	leader.Write()
	await.Sleep(t.Context(), 6*time.Second) // the next pause is of 2.56 s at least
	cut.Store(false)
	if plainraft.BecomesTrue(200*time.Millisecond, func() bool { return follower.Has(leader) == nil }) {
		t.Error("the follower was replicated to at once: does the library try earlier now?")
	}
	eventually.True(t, eventually.Soon, "it catches up", func() error { return follower.Has(leader) })
}

// failing is a transport whose calls fail while cut is true.
type failing struct {
	*raft.NetworkTransport
	cut *atomic.Bool
}

func (f failing) AppendEntries(
	id raft.ServerID,
	to raft.ServerAddress,
	r *raft.AppendEntriesRequest,
	a *raft.AppendEntriesResponse,
) error {
	if f.cut.Load() {
		return plainraft.ErrInjected
	}
	return f.NetworkTransport.AppendEntries(id, to, r, a)
}

func (f failing) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}
