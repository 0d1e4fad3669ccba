package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// notifyRetry is the pause after a notification has failed. Raft goes on sending its own messages meanwhile.
const notifyRetry = 100 * time.Millisecond

// commitNotifier notifies followers as soon as an entry is committed. Raft itself would tell them with the next
// entries, or with its next idle message. More frequent idle messages would use CPU all the time.
//
// After the leader has applied an entry, commitNotifier sends each follower an empty AppendEntries with the leader's
// commit index, one at a time. Raft could send the same message, so followers need no new code for it.
type commitNotifier struct {
	id         string
	raft       *raft.Raft
	log        raft.LogStore
	transport  *raftnet.Transport
	servers    *servers.Configuration
	leadership *servers.Leadership
	peers      *peers.Table
	applied    *await.Progress

	followers map[raft.ServerID]notifiedFollower // only run uses it
}

// notifiedFollower is a follower with a goroutine that notifies it.
type notifiedFollower struct {
	wake chan struct{} // has a token when a notification is due
	stop context.CancelFunc
}

// run notifies the followers while this replica is the leader, until the context ends.
func (n *commitNotifier) run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	for applied := uint64(0); n.applied.Wait(ctx, applied+1) == nil; {
		applied = n.applied.Load()
		if term := n.leadership.Term(); !term.Own {
			// The leader has all committed entries on its disk, because otherwise it could not have been elected.
			if term.HasLeader() {
				n.peers.SetAcked(term.Leader, applied)
			}
			continue
		}
		if n.raft.LastIndex() > applied { // Raft tells the followers with the next entries
			continue
		}
		servers := n.servers.All()
		for id := range servers {
			if id != n.id {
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

// wake wakes the goroutine of a follower, and starts it first if there is none.
func (n *commitNotifier) wake(ctx context.Context, wg *sync.WaitGroup, id raft.ServerID) {
	f, ok := n.followers[id]
	if !ok {
		ctx, stop := context.WithCancel(ctx)
		f = notifiedFollower{wake: make(chan struct{}, 1), stop: stop}
		n.followers[id] = f
		wg.Go(func() { n.serve(ctx, id, f.wake) })
	}
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// serve notifies one follower after each token in wake, until the context ends.
func (n *commitNotifier) serve(ctx context.Context, id raft.ServerID, wake <-chan struct{}) {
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

// notifyFollower sends the notification, and repeats it for some milliseconds if the follower lacks the entry, because
// the notification may overtake the entry.
func (n *commitNotifier) notifyFollower(ctx context.Context, id raft.ServerID) error {
	for wait := 2 * time.Millisecond; wait <= 16*time.Millisecond; wait *= 2 {
		if known, err := n.send(id); known || err != nil {
			return err
		}
		await.Sleep(ctx, wait)
	}
	return nil // the follower is far behind
}

// send sends the index of the newest entry that is applied here. It returns true if the follower has that entry, or
// this replica is no longer the leader. The term is read before and after, because only the leader of that term may
// send the message.
func (n *commitNotifier) send(id raft.ServerID) (known bool, err error) {
	term := n.leadership.Term()
	index := n.applied.Load()
	var entry raft.Log
	if err := n.log.GetLog(index, &entry); err != nil {
		return false, err
	}
	if !term.Own || n.leadership.Term() != term {
		return true, nil
	}
	me := []byte(n.id)
	request := raft.AppendEntriesRequest{
		RPCHeader:         raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: me, Addr: me},
		Term:              term.Number,
		PrevLogEntry:      index,
		PrevLogTerm:       entry.Term,
		LeaderCommitIndex: index,
	}
	var response raft.AppendEntriesResponse
	err = n.transport.AppendOnce(id, raft.ServerAddress(id), &request, &response)
	return response.Success, err
}
