package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
)

// A follower that has accepted a commit index from a leader must not restart in an older term, even
// if it has neither voted in the leader's term nor stored an entry of it. A deposed leader could
// otherwise truncate entries that the follower has acknowledged as committed.
func TestTermOfACommitSurvivesACrash(t *testing.T) {
	c := newTestCluster(t, 2, longTimeouts)
	c.checkSameState()
	leader, follower := c.leader(), c.follower()
	var last raft.Log
	if err := follower.view.Stores.Log.GetLog(follower.view.Applied.Load(), &last); err != nil {
		t.Fatal(err)
	}
	id := []byte(leader.ID())
	request := &raft.AppendEntriesRequest{
		RPCHeader:         raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: id},
		Term:              last.Term + 100,
		PrevLogEntry:      last.Index,
		PrevLogTerm:       last.Term,
		LeaderCommitIndex: last.Index,
	}
	// Without the old leader there is no election that would write the term for another reason.
	if err := leader.view.Raft.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	port := impersonate(t, leader, leader.announcer)
	port.Book = leader.view.Port.Book
	sender := wire.NewTransport(wire.NewStream(port, leader.ID()), hclog.NewNullLogger())
	defer func() { _ = sender.Close() }()
	var response raft.AppendEntriesResponse
	err := sender.AppendOnce(raft.ServerID(follower.ID()), raft.ServerAddress(follower.ID()), request, &response)
	if err != nil || !response.Success {
		t.Fatalf("response %+v, error %v", response, err)
	}

	image := filepath.Join(t.TempDir(), "crashed")
	if err := os.CopyFS(image, os.DirFS(follower.view.Data.Dir)); err != nil {
		t.Fatal(err)
	}
	stores, closeStores := storesOf(t, image)
	defer closeStores()
	if term, err := stores.Stable.GetUint64([]byte("CurrentTerm")); err != nil || term != request.Term {
		t.Errorf("after a crash the term is %d (error %v), want %d", term, err, request.Term)
	}
}
