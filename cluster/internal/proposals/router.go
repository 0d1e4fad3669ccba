package proposals

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Router sends the journal's batches to the leader, either directly to the local Raft or over the
// cluster port. It implements journal.Proposer.
type Router struct {
	Terms      *servers.Leadership
	Client     *rpc.Client
	Background *await.Group
	Local      *Proposer

	// mu guards forwarder and term, and is held while dialing the leader.
	mu await.Mutex
	// forwarder is nil until the first connection to a leader.
	forwarder *rpc.Forwarder
	// term is the term for which forwarder was opened.
	term *servers.Term
}

// Changed implements journal.Proposer.
func (r *Router) Changed() <-chan struct{} { return r.Terms.Term().Ended }

// Propose implements journal.Proposer. It may block while it dials the leader.
func (r *Router) Propose(entry []byte) func(context.Context) error {
	term := r.Terms.Term()
	if term.Own {
		return r.Local.ProposeBatch(entry)
	}
	f, err := r.Connect(term)
	if err != nil {
		return rpc.Failed(err)
	}
	return f.Propose(entry)
}

// Connect returns a connection to the leader of a term, dialing if necessary. connect abandons the
// dial when the term ends, because the old leader may be suspended.
func (r *Router) Connect(term *servers.Term) (*rpc.Forwarder, error) {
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
	f, err := r.Client.DialLeader(ctx, term.Leader)
	if err != nil {
		return nil, err
	}
	r.forwarder = f
	r.term = term
	r.Background.Go(func() { closeAfter(term, f) })
	return f, nil
}

// closeAfter closes a connection when its term ends, so that its pending batches fail and are sent
// again. closeAfter does not wait for a new leader to be known, because a connection that is left
// open might hang until TCP retransmits.
func closeAfter(term *servers.Term, f *rpc.Forwarder) {
	select {
	case <-term.Ended:
		f.Close()
	case <-f.Done():
	}
}

// Recall discards the batches that are still on their way to the leader, so that they are sent again without the
// changes that have been withdrawn. It works in the background, because it has to wait for a dial in progress.
func (r *Router) Recall() {
	r.Background.Go(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.forwarder != nil {
			r.forwarder.Recall()
		}
	})
}

// isOpen reports whether there is a connection to the leader of a term. The caller holds the lock.
func (r *Router) isOpen(term *servers.Term) bool { return r.term == term && r.forwarder.Alive() }

// IsConnected reports whether there is a connection to the current leader. It does not block.
func (r *Router) IsConnected() bool {
	// If the lock is held, a dial is in progress.
	if !r.mu.TryLock() {
		return false
	}
	defer r.mu.Unlock()
	return r.isOpen(r.Terms.Term())
}
