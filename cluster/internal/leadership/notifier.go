package leadership

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// notifyRetry is the pause after a failed notification. Raft keeps sending its own messages
// meanwhile.
const notifyRetry = 100 * time.Millisecond

// CommitNotifier tells followers about a commit immediately. Raft alone would tell them only when
// it sends the next entries or its next idle message. Sending idle messages more often would
// shorten that delay, but would use CPU all the time.
//
// After the leader applies an entry, CommitNotifier sends each follower an empty AppendEntries with
// the commit index, one request at a time. Raft could send the same message, so followers need no
// special handling.
type CommitNotifier struct {
	ID        string
	Raft      *raft.Raft
	Log       raft.LogStore
	Transport *raftnet.Transport
	Servers   *servers.Configuration
	Terms     *servers.Leadership
	Peers     *peers.Table
	Applied   *await.Progress

	// followers is used only by Run.
	followers map[raft.ServerID]notifiedFollower
}

// notifiedFollower is the handle of the goroutine that notifies one follower.
type notifiedFollower struct {
	// wake is signaled when a notification is due.
	wake chan struct{}
	stop context.CancelFunc
}

// Run notifies the followers while this replica leads, until ctx is canceled.
func (n *CommitNotifier) Run(ctx context.Context) error {
	n.followers = make(map[raft.ServerID]notifiedFollower)
	var wg sync.WaitGroup
	defer wg.Wait()
	for applied := uint64(0); n.Applied.Wait(ctx, applied+1) == nil; {
		applied = n.Applied.Load()
		if term := n.Terms.Term(); !term.Own {
			// This replica is a follower, so it sends no notifications. It only records in the peer
			// table that the leader has the entry just applied. That must be true, because a Raft
			// leader has every committed entry.
			if term.HasLeader() {
				n.Peers.SetAcked(term.Leader, applied)
			}
			continue
		}
		// No notification is needed, because the next entries will carry the commit index.
		if n.Raft.LastIndex() > applied {
			continue
		}
		servers := n.Servers.All()
		for id := range servers {
			if id != n.ID {
				n.wake(ctx, &wg, raft.ServerID(id))
			}
		}
		for id, removed := range n.followers {
			if _, in := servers[string(id)]; !in {
				removed.stop()
				delete(n.followers, id)
			}
		}
	}
	return nil
}

// wake signals a follower's goroutine, starting it first if necessary.
func (n *CommitNotifier) wake(ctx context.Context, wg *sync.WaitGroup, id raft.ServerID) {
	f, ok := n.followers[id]
	if !ok {
		ctx, stop := context.WithCancel(ctx)
		f = notifiedFollower{wake: make(chan struct{}, 1), stop: stop}
		n.followers[id] = f
		wg.Go(func() { n.serve(ctx, id, f.wake) })
	}
	await.Wake(f.wake)
}

// serve notifies one follower each time the wake channel is signaled, until ctx is canceled.
func (n *CommitNotifier) serve(ctx context.Context, id raft.ServerID, wake <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		}
		if err := n.notifyFollower(ctx, id); err != nil {
			await.Sleep(ctx, notifyRetry)
		}
	}
}

// notifyFollower sends one notification. If the follower does not have the committed entry yet,
// notifyFollower retries for a few milliseconds, because the notification may have arrived before
// the entry.
func (n *CommitNotifier) notifyFollower(ctx context.Context, id raft.ServerID) error {
	for wait := 2 * time.Millisecond; wait <= 16*time.Millisecond; wait *= 2 {
		if known, err := n.send(id); known || err != nil {
			return err
		}
		await.Sleep(ctx, wait)
	}
	// Give up, because the follower is far behind.
	return nil
}

// send sends a follower the index of the last applied entry. send returns true if the follower has
// that entry, or if this replica is not the leader. The message carries a term, and only the leader
// of that term may send it. send therefore checks that the term did not change while the entry was
// being read.
func (n *CommitNotifier) send(id raft.ServerID) (known bool, err error) {
	term := n.Terms.Term()
	index := n.Applied.Load()
	var entry raft.Log
	if err := n.Log.GetLog(index, &entry); err != nil {
		return false, err
	}
	if !term.Own || n.Terms.Term() != term {
		return true, nil
	}
	me := []byte(n.ID)
	request := raft.AppendEntriesRequest{
		RPCHeader:         raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: me, Addr: me},
		Term:              term.Number,
		PrevLogEntry:      index,
		PrevLogTerm:       entry.Term,
		LeaderCommitIndex: index,
	}
	var response raft.AppendEntriesResponse
	err = n.Transport.AppendOnce(id, raft.ServerAddress(id), &request, &response)
	return response.Success, err
}
