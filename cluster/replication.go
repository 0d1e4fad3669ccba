package cluster

import (
	"errors"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// replication implements local.Replication and backup.Replica. Until Raft has attached, there has been
// no leader since the start.
type replication struct{ *Node }

func (n replication) ConnectedToLeader() bool {
	r := n.replica.Load()
	return r != nil && r.reads.ConnectedToLeader()
}

func (n replication) Leader() (known bool, since time.Time) {
	if r := n.replica.Load(); r != nil {
		term := r.terms.Term()
		return term.HasLeader(), term.StartedAt
	}
	return false, n.created
}

func (n replication) DiskError() error {
	if fault := n.diskFault(); fault != nil {
		return unavailable(fault)
	}
	return nil
}

func (n replication) LostBatchAt() time.Time {
	if r := n.replica.Load(); r != nil {
		return r.client.LostBatchAt()
	}
	return time.Time{}
}

func (n replication) Recall() {
	if r := n.replica.Load(); r != nil {
		r.router.Recall()
	}
}

// unavailable returns the error for a request that needs the disk, given the disk's fault.
func unavailable(fault error) error {
	if errors.Is(fault, storage.ErrDiskFull) {
		return api.ErrDiskFull
	}
	return api.ErrNotCommitted
}
