package cluster

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// router sends batches of the journal to the leader: to this replica's own Raft, or over the cluster port. It
// implements journal.Proposer.
type router struct {
	leadership *servers.Leadership
	client     *rpc.Client
	background *await.Group
	leader     *duties.Leader // proposes entries to this replica's Raft

	mu        await.Mutex    // held while the leader is dialled
	forwarder *rpc.Forwarder // nil before the first connection to a leader
	term      *servers.Term  // of forwarder
}

// Changed implements journal.Proposer.
func (r *router) Changed() <-chan struct{} { return r.leadership.Term().Over }

// Propose implements journal.Proposer. It may block as long as a dial takes.
func (r *router) Propose(entry []byte) func(context.Context) error {
	term := r.leadership.Term()
	if term.Own {
		return r.leader.Propose(entry)
	}
	f, err := r.connect(term)
	if err != nil {
		return rpc.Failed(err)
	}
	return f.Propose(entry)
}

// connect returns a connection to the leader of a term. It dials if there is none, and gives up
// when the term ends, because that replica may be suspended.
func (r *router) connect(term *servers.Term) (*rpc.Forwarder, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isOpen(term) {
		return r.forwarder, nil
	}
	if !term.HasLeader() {
		return nil, raft.ErrNotLeader
	}
	ctx, cancel := term.Context(context.Background())
	defer cancel()
	f, err := r.client.DialLeader(ctx, term.Leader)
	if err != nil {
		return nil, err
	}
	r.forwarder, r.term = f, term
	r.background.Go(func() { closeAfter(term, f) })
	return f, nil
}

// closeAfter closes a connection when its term ends, so that its batches fail and are sent again.
// It does so even if no leader is known then, because the connection may hang until TCP sends
// again.
func closeAfter(term *servers.Term, f *rpc.Forwarder) {
	select {
	case <-term.Over:
		f.Close()
	case <-f.Done():
	}
}

// isOpen reports whether there is a connection to the leader of a term. The caller holds the lock.
func (r *router) isOpen(term *servers.Term) bool { return r.term == term && r.forwarder.Alive() }

// isConnected reports whether there is a connection to the present leader. It does not block.
func (r *router) isConnected() bool {
	if !r.mu.TryLock() { // a dial is in progress
		return false
	}
	defer r.mu.Unlock()
	return r.isOpen(r.leadership.Term())
}
