package cluster

import (
	"iter"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// Instruments exposes internal events that no client can observe, so that a simulation can check
// invariants across replicas. The zero value does nothing. The functions may be called
// concurrently, and must not block.
type Instruments struct {
	// Opened is called with the new replica before that replica serves its first request.
	Opened func(*Replica)
	// Voted is called on a candidate for each vote that the candidate receives, including its own
	// vote.
	Voted func(cluster, voter string, request *raft.RequestVoteRequest)
	// Elected is called when the replica learns who leads in a term.
	Elected func(cluster string, term uint64, leader string)
	// Applying is called for each entry that Raft passes to the registry as committed.
	Applying func(cluster string, entry *raft.Log)
	// If TrailingLogs is not 0, Raft compacts its log down to this many entries, and checks every
	// second whether a snapshot is due. A lagging follower then soon needs a snapshot, so even a
	// short simulation exercises snapshot transfers.
	TrailingLogs uint64
	// If MaxBatch is not 0, the journal puts at most this many changes into one entry, so that little traffic
	// keeps several batches in flight.
	MaxBatch int
}

// shorten applies TrailingLogs to Raft's configuration.
func (i Instruments) shorten(c *raft.Config) {
	if i.TrailingLogs > 0 {
		c.SnapshotInterval = time.Second
		c.SnapshotThreshold = 2 * i.TrailingLogs
		c.TrailingLogs = i.TrailingLogs
	}
}

// watchVotes returns a transport that reports each granted vote to the Voted callback.
func (i Instruments) watchVotes(t *raftnet.Transport, data *storage.DataPath) raft.Transport {
	if i.Voted == nil {
		return t
	}
	return voteWatch{Transport: t, data: data, instruments: i}
}

type voteWatch struct {
	*raftnet.Transport
	data        *storage.DataPath
	instruments Instruments
}

// RequestVote implements raft.Transport.
func (w voteWatch) RequestVote(
	id raft.ServerID,
	target raft.ServerAddress,
	request *raft.RequestVoteRequest,
	response *raft.RequestVoteResponse,
) error {
	err := w.Transport.RequestVote(id, target, request, response)
	if err == nil && response.Granted {
		for _, voter := range []string{w.data.ID, string(id)} {
			w.instruments.Voted(w.data.Identity().Cluster, voter, request)
		}
	}
	return err
}

// Inspection is the raw internal state of a replica. Unlike the replica's status, it contains no
// interpretation.
type Inspection struct {
	ID string
	// Cluster is "" until the replica belongs to a cluster.
	Cluster string
	Term    uint64
	// VotedIn is the term of the last vote that the replica has stored, or 0.
	VotedIn uint64
	Leads   bool
	Ready   bool
	// PartialView is true while the replica serves a view that it does not take for complete.
	PartialView bool
	// Left is true while the replica is leaving or has left its cluster.
	Left bool
	// LastIndex and LastTerm identify the last entry in the log or in the newest snapshot.
	LastIndex uint64
	LastTerm  uint64
	// Servers is the latest configuration. It maps the ID of each server to whether it votes.
	Servers  map[string]bool
	Registry *fsm.State
	// Stored yields the entries after an index that were on disk at the start. Registry lacks them until a leader
	// has confirmed them.
	Stored func(after uint64) iter.Seq[local.StoredEntry]
	// Pending counts the replica's own changes that have not been applied.
	Pending     int
	Divergences int64
}

// Inspect returns the replica's internal state. It does not block, has no side effects, and may be
// called after Close.
func (r *Replica) Inspect() Inspection {
	servers := make(map[string]bool)
	for id, server := range r.servers.All() {
		servers[id] = server.Suffrage == raft.Voter
	}
	ready, _, _ := r.readinessFacts().IsReady()
	// hashicorp/raft stores the term of its last vote under this key.
	votedIn, _ := r.stores.Stable.GetUint64([]byte("LastVoteTerm"))
	return Inspection{
		ID:          r.data.ID,
		Cluster:     r.data.Cluster(),
		Term:        r.raft.CurrentTerm(),
		VotedIn:     votedIn,
		Leads:       r.raft.State() == raft.Leader,
		Ready:       ready,
		PartialView: r.local.UsesView() && r.local.Partial(),
		Left:        r.self.left.Load(),
		LastIndex:   r.raft.LastIndex(),
		LastTerm:    raftnet.LastTerm(r.raft),
		Servers:     servers,
		Registry:    r.registry.State(),
		Stored:      r.storedEntries,
		Pending:     r.journal.Length(),
		Divergences: r.dispatcher.Divergences.Load(),
	}
}
