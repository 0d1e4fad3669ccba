package membership

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/view"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// Leader carries out what takes this replica out of its cluster. Its methods may block for seconds.
type Leader interface {
	// TransferAway transfers leadership to another replica, if this one is the leader.
	TransferAway(context.Context) error
	// CheckLeave returns the error with which a leader would reject RemoveSelf. It changes nothing.
	CheckLeave(ctx context.Context, force bool) error
	// RemoveSelf removes this replica from the cluster. With force it first removes dead voters if
	// too few would remain.
	RemoveSelf(ctx context.Context, force bool) error
}

// Surveyor reports what is at this replica's join addresses. It must not block.
type Surveyor interface {
	Survey() gossip.Survey
}

// Membership forms, joins and leaves clusters on behalf of this replica. Package cluster sets the exported fields
// before it starts anything.
type Membership struct {
	View          *view.View
	JoinAddresses []string           // from -join
	Meta          func() gossip.Meta // what gossip tells others about this replica
	Journal       *journal.Journal
	Leader        Leader
	Seeds         Surveyor
	Predecessors  Predecessors

	Left        *atomic.Bool               // it is leaving or has left its cluster: no leader may add it
	Waiting     atomic.Pointer[WaitReason] // why it is not part of a cluster; never nil
	Restarts    chan struct{}              // see Restart
	restartOnce sync.Once

	deciding await.Mutex // held by Join, and by Form while it may form a cluster, so that only one of the two happens
	forming  await.Mutex // held while this replica gets its cluster: by forming it, or by the invitation of a leader
}
