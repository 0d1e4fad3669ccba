package duties

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// HandOver transfers leadership before this replica shuts down, so that the cluster does not have
// to wait for an election timeout. HandOver does nothing on a follower, and blocks for two
// transport timeouts at most. If the transfer fails, the other replicas hold an ordinary election.
func (l *Leader) HandOver() {
	if !l.leadership.Term().Own {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), l.peers.ScaleTimeout(2*raftnet.Timeout))
	defer cancel()
	to, ok := l.successor(ctx)
	if !ok {
		return
	}
	if err := l.TransferTo(ctx, to); err != nil {
		l.log.Warn("leadership was not transferred: the other voters will hold an election", "error", err)
	}
}

// Transfer transfers leadership to the replica with the given name. If the name is empty, the
// replica with the longest log is chosen. Transfer returns the name of the new leader, and may
// block for seconds. If the error is permanent (api.AsPermanent), nothing was changed.
func (l *Leader) Transfer(ctx context.Context, name string) (leader string, err error) {
	id, err := l.forwardToLeader(ctx, Request{Verb: verbTransfer, Name: name, From: l.leadership.Term().Leader})
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, ok := l.leadership.Await(ctx, func(t *servers.Term) bool { return t.Leader == id }); !ok {
		return "", api.ErrNoLeader
	}
	return l.directory.NameOf(id), nil
}

// transfer executes a transfer request on the leader, and returns the ID of the new leader.
func (l *Leader) transfer(ctx context.Context, id string) (to string, err error) {
	if id == l.data.ID {
		return id, nil // The target is already the leader.
	}
	// hashicorp/raft's own transfer first replicates the missing entries to the voter, and a
	// stalled leader cannot do that.
	if to, ok := l.progress.successorOnRequest(ctx, id); ok {
		return to, l.progress.stepAside(ctx, to)
	}
	switch {
	case id == "":
		best, ok := l.successor(ctx)
		if !ok {
			return "", api.Errorf(api.ErrRefused, "no other voter is responding: %s stays the leader",
				l.data.Name)
		}
		id = best
	case !l.servers.Voters()[id]:
		return "", api.Errorf(api.ErrRefused, "replica %s does not vote, so it cannot lead", l.directory.NameOf(id))
	}
	s, answered := l.detector.StatsOf(ctx, []string{id})[id]
	if why := cannotLead(s, answered, l.raft.LastIndex()); why != "" {
		return "", api.Errorf(api.ErrRefused, "replica %s %s", l.directory.NameOf(id), why)
	}
	return id, l.TransferTo(ctx, id)
}

// cannotLead returns why a voter cannot become the leader, or "" if it can. The answered argument
// is true if the voter sent its stats, and lastIndex is the end of the current leader's log.
func cannotLead(s peers.Stats, answered bool, lastIndex uint64) string {
	switch {
	case !answered:
		return "is not responding, so it cannot lead"
	case s.LastIndex+healthyLag < lastIndex:
		return fmt.Sprintf("is %d entries behind: wait until it has caught up", lastIndex-s.LastIndex)
	}
	return ""
}

// errHeld means that a replica cannot become the leader now, because replication to it is failing
// and being retried.
var errHeld = errors.New("it is not accepting log entries at the moment")

// TransferTo transfers leadership from this replica to the voter with the given ID, and blocks
// until the transfer has succeeded or failed.
//
// TransferTo returns errHeld while replication to that voter is backing off, and also for a short
// time after a failed transfer to that voter. A transfer started then would block all commits until
// the backoff ends, because hashicorp/raft waits for the voter's replication goroutine to handle
// the transfer (leadershipTransfer in raft.go).
func (l *Leader) TransferTo(ctx context.Context, id string) error {
	if l.transport.Busy(id) || l.transfers.failedRecently(id) {
		return fmt.Errorf("transfer leadership to %s: %w", l.directory.NameOf(id), errHeld)
	}
	start := time.Now()
	err := await.Future(ctx, l.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id)))
	if err != nil {
		l.transfers.noteFailure(id)
		return fmt.Errorf("transfer leadership to %s: %w", l.directory.NameOf(id), err)
	}
	l.log.Info("transferred leadership", "to", l.directory.NameOf(id), "took", time.Since(start))
	return nil
}

// successor returns the ID of the best responsive voter to take over. hashicorp/raft would pick a
// voter without checking that the voter is alive.
func (l *Leader) successor(ctx context.Context) (best string, ok bool) {
	return bestSuccessor(l.detector.StatsOf(ctx, l.servers.OtherVoters()))
}

// bestSuccessor returns the ID of the replica with the longest log. However, a replica with a fast
// disk is preferred if its log is at most healthyLag entries shorter than the longest. The ok
// result is false if stats is empty.
func bestSuccessor(stats map[string]peers.Stats) (best string, ok bool) {
	var longest uint64
	for _, s := range stats {
		longest = max(longest, s.LastIndex)
	}
	for id, s := range stats {
		slow, than := s.IsSlow(), stats[best]
		switch {
		case s.LastIndex+healthyLag < longest:
		case !ok, !slow && than.IsSlow(), slow == than.IsSlow() && s.LastIndex > than.LastIndex:
			best, ok = id, true
		}
	}
	return best, ok
}

// standAside tells a voter to start an election immediately. hashicorp/raft's own transfer would
// wait for Raft's main loop, which may be stuck writing to a slow disk. Bypassing the main loop is
// safe because Raft allows an election at any time and voters compare logs. The vote requests
// depose this leader whatever the outcome.
//
// standAside blocks until this replica is deposed or ctx is canceled, and suspends the leader's
// reads meanwhile. The reads resume afterwards, because this replica may still be the leader: the
// voter may have failed before it requested any votes.
func standAside(ctx context.Context, transport *raftnet.Transport, term *servers.Term, from, to string) error {
	me := []byte(from) // A replica's ID is also its Raft address.
	request := raft.TimeoutNowRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: me, Addr: me},
	}
	defer term.Suspend()()
	if err := transport.TimeoutNow(raft.ServerID(to), raft.ServerAddress(to), &request,
		new(raft.TimeoutNowResponse)); err != nil {
		return err
	}
	select {
	case <-term.Over:
	case <-ctx.Done():
	}
	return nil
}
