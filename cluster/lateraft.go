package cluster

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// lateRaft breaks the dependency cycle between Raft and its components. raft.NewRaft takes the
// transport, the stores and the FSM as arguments, yet those components and the FSM's observers need
// to query Raft. Each of them is given a lateRaft instead, and Node.assemble stores the real Raft in
// it as soon as Raft has started. Until then, a lateRaft behaves like a Raft without servers, a leader
// or a log.
type lateRaft struct{ atomic.Pointer[raft.Raft] }

func (l *lateRaft) leads() bool {
	r := l.Load()
	return r != nil && r.State() == raft.Leader
}

func (l *lateRaft) CurrentTerm() uint64 {
	if r := l.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

func (l *lateRaft) CommitIndex() uint64 {
	if r := l.Load(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

func (l *lateRaft) LastContact() time.Time {
	if r := l.Load(); r != nil {
		return r.LastContact()
	}
	return time.Time{}
}

// LeaderWithID names no leader while this replica is a candidate; see raftnet.LeaderOf.
func (l *lateRaft) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	if r := l.Load(); r != nil {
		return raftnet.LeaderOf(r)
	}
	return "", ""
}

func (l *lateRaft) GetConfiguration() raft.ConfigurationFuture {
	if r := l.Load(); r != nil {
		return r.GetConfiguration()
	}
	return emptyConfiguration{}
}

// abdicating is a Raft that does not name this replica as the leader while its disk is unusable. Such a
// leader withholds its heartbeats and is being replaced, but Raft cannot notice that while it waits for the
// disk. A sole voter cannot be replaced, and so remains the leader.
type abdicating struct {
	*lateRaft
	id   string
	disk *storage.DiskWatch
}

func (a abdicating) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	address, id := a.lateRaft.LeaderWithID()
	if string(id) == a.id && a.disk.Fault() != nil && !a.disk.SoleVoter() {
		return "", ""
	}
	return address, id
}

// emptyConfiguration is a raft.ConfigurationFuture without servers.
type emptyConfiguration struct{}

func (emptyConfiguration) Error() error                      { return nil }
func (emptyConfiguration) Index() uint64                     { return 0 }
func (emptyConfiguration) Configuration() raft.Configuration { return raft.Configuration{} }
