package duties

import (
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// resignTimeout bounds how long GiveUpSurplusVote delays a shutdown.
const resignTimeout = 2 * time.Second

// GiveUpSurplusVote is called before this replica shuts down. If this replica is a voter and the
// number of voters is even, it asks the leader to remove it from the cluster. The leader would
// remove the stopped replica within a second anyway, but the cluster could lose quorum if another
// voter stopped in the meantime.
func (l *Leader) GiveUpSurplusVote() {
	if !l.isSurplusVoter(l.data.ID) || l.leadership.Term().Own {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), resignTimeout)
	defer cancel()
	if _, err := l.forwardToLeader(ctx, Request{Verb: verbResign, ID: l.data.ID}); err != nil {
		l.log.Debug("stopping without giving up the vote", "error", err)
		return
	}
	l.log.Info("gave up a surplus vote before stopping; this replica rejoins at its next start")
}

// resign runs on the leader, and handles the request that GiveUpSurplusVote sends.
func (l *Leader) resign(ctx context.Context, id string) error {
	return l.removeDeparting(id, func() error {
		if !l.isSurplusVoter(id) {
			return api.Errorf(api.ErrRefused, "replica %s keeps its vote", l.directory.NameOf(id))
		}
		return l.servers.CheckQuorumWithout(ctx, id)
	})
}

// isSurplusVoter reports whether the given replica is a voter whose removal would not reduce the
// number of failures that the cluster tolerates.
func (l *Leader) isSurplusVoter(id string) bool {
	voters := l.servers.Voters()
	return l.cfg.DeadAfter == 0 && voters[id] && len(voters)%2 == 0 && len(voters) > minVoters
}
