package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
)

// A follower that has accepted a commit index from a leader must not restart in an older term, even
// if it has neither voted in the leader's term nor stored an entry of it. A deposed leader could
// otherwise truncate entries that the follower has acknowledged as committed.
func TestTermOfACommitSurvivesACrash(t *testing.T) {
	checkTermSurvivesACrash(t, func(request *raft.AppendEntriesRequest, last *raft.Log) {
		request.PrevLogEntry = last.Index
		request.PrevLogTerm = last.Term
		request.LeaderCommitIndex = last.Index
	})
}

// A request that overlaps the log may truncate the only entries from which a restart would recover a term.
func TestTermOfAnOverlapSurvivesACrash(t *testing.T) {
	checkTermSurvivesACrash(t, func(request *raft.AppendEntriesRequest, last *raft.Log) {
		request.PrevLogEntry = last.Index - 1
		request.PrevLogTerm = last.Term
		request.Entries = []*raft.Log{last}
	})
}

// checkTermSurvivesACrash sends a follower a request of a new term, and checks the term in a copy of its
// data path. fill completes the request, given the last entry that the follower has applied.
func checkTermSurvivesACrash(t *testing.T, fill func(request *raft.AppendEntriesRequest, last *raft.Log)) {
	t.Helper()
	c := newTestCluster(t, 2, longTimeouts)
	c.checkSameState()
	leader, follower := c.leader(), c.follower()
	var last raft.Log
	if err := follower.stores.Log.GetLog(follower.applied.Load(), &last); err != nil {
		t.Fatal(err)
	}
	id := []byte(leader.ID())
	request := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: id},
		Term:      last.Term + 100,
	}
	fill(request, &last)
	// Without the old leader there is no election that would write the term for another reason.
	if err := leader.raft.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	dialer := openPort(t, leader.self, leader.keys, leader.peers)
	sender := raftnet.New(raftnet.Config{ID: leader.ID(), Dialer: dialer, Peers: leader.peers})
	defer func() { _ = sender.Close() }()
	var response raft.AppendEntriesResponse
	err := sender.AppendOnce(raft.ServerID(follower.ID()), raft.ServerAddress(follower.ID()), request, &response)
	if err != nil || !response.Success {
		t.Fatalf("response %+v, error %v", response, err)
	}

	image := filepath.Join(t.TempDir(), "crashed")
	if err := os.CopyFS(image, os.DirFS(follower.data.Dir)); err != nil {
		t.Fatal(err)
	}
	stores, closeStores := storesOf(t, image)
	defer closeStores()
	if term, err := stores.Stable.GetUint64([]byte("CurrentTerm")); err != nil || term != request.Term {
		t.Errorf("after a crash the term is %d (error %v), want %d", term, err, request.Term)
	}
}
