package duties

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// AdmissionPeriod is how often the leader compares Raft's servers with the members that gossip reports.
const AdmissionPeriod = 500 * time.Millisecond

// reconcileMembers adds new gossip members to Raft as non-voters. Autopilot promotes them later.
// reconcileMembers does this after each gossip change and every AdmissionPeriod, until ctx is
// canceled.
func (l *Leader) reconcileMembers(ctx context.Context) {
	t := time.NewTicker(AdmissionPeriod)
	defer t.Stop()
	lines := logging.Repeats{Every: logging.RepeatEvery}
	l.newcomers.reset()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		case <-l.members.Changed:
		}
		l.reconcileAll(ctx, &lines)
	}
}

// ReconcileMember adds a gossip member to the cluster if the member is not a Raft server yet. If
// the member is rejected or has to wait, the returned Admission gives the reason. In all other
// cases the Admission is zero. The call may block for seconds.
func (l *Leader) ReconcileMember(ctx context.Context, m gossip.Member) Admission {
	servers := l.servers.All()
	c := candidate{Member: m, self: m.ID == l.data.ID, leaving: l.isLeaving(m)}
	_, c.server = servers[m.ID]
	if !c.waits() {
		return Admission{}
	}
	if why := l.refusal(m); why != "" {
		return Admission{refused: why}
	}
	seen := l.detector.Probe(ctx, m.ID)
	if add, waits := afterProbe(seen.Stats.ID == m.ID, seen.State); !add {
		return waits
	}
	namesakes, waits := l.deadNamesakes(ctx, m)
	if waits != (Admission{}) {
		return waits
	}
	if why := l.newcomers.waits(time.Now()); why != "" {
		return Admission{Delayed: why}
	}
	// A replica consents to joining by accepting the cluster's keys, so do not add the replica to
	// Raft's configuration until it has accepted the keys.
	added, err := l.keys.Admit(ctx, m.ID)
	defer added()
	if err != nil {
		return Admission{Delayed: "it has not accepted the cluster's keys: " + err.Error()}
	}
	if err := l.reconfigure(func() error { return l.prepareAdmission(ctx, m, namesakes) }, func() raft.IndexFuture {
		return l.raft.AddNonvoter(raft.ServerID(m.ID), raft.ServerAddress(m.ID), 0, configTimeout)
	}); err != nil {
		return Admission{Delayed: err.Error()}
	}
	l.newcomers.add(m.ID, time.Now())
	l.log.Info("added a replica to the cluster", "name", m.Name, "id", m.ID)
	return Admission{}
}

// prepareAdmission removes the dead servers that have the same name as a new replica.
// prepareAdmission returns an error if the new replica must not be added now. The caller holds
// l.reconfiguring.
func (l *Leader) prepareAdmission(ctx context.Context, m gossip.Member, namesakes []string) error {
	if me, _ := l.members.Get(l.data.ID); me.Left {
		return errors.New("the leader is leaving the cluster")
	}
	if l.isLeaving(m) {
		return errors.New("it has asked to leave in the meantime")
	}
	for _, id := range namesakes {
		err := l.detector.CheckDead(ctx, id)
		if err == nil {
			err = l.removeLocked(id)
		}
		if err != nil {
			return fmt.Errorf("the dead replica %.8s… with the same name has not been removed yet: %w", id, err)
		}
		l.log.Warn("replaced a dead replica with a new one of the same name", "name", m.Name, "dead", id, "new", m.ID)
	}
	return nil
}

// candidate is a gossip member that the leader considers for admission.
type candidate struct {
	gossip.Member
	// self is true if the member is the leader itself.
	self bool
	// server is true if the member is already in Raft's configuration.
	server bool
	// leaving holds the result of Leader.isLeaving.
	leaving bool
}

// waits reports whether the member wants to join the cluster and has not been added yet.
func (c candidate) waits() bool { return c.Alive && !c.Left && !c.self && !c.server && !c.leaving }

// isLeaving reports whether the member was removed at its own request but is still listed by
// gossip.
func (l *Leader) isLeaving(m gossip.Member) bool {
	removed, ok := l.Leaving.Load(m.ID)
	if ok && !stillLeaves(m, removed.(uint64)) {
		l.Leaving.Delete(m.ID)
		return false
	}
	return ok
}

// stillLeaves reports whether gossip still lists a removed member with the incarnation that it had
// when it left. A different incarnation means that the replica has restarted and may be added
// again.
func stillLeaves(m gossip.Member, incarnation uint64) bool {
	return !m.Left && m.Incarnation == incarnation
}

// refusal returns the reason for rejecting a member outright. It returns "" if the member may join,
// even if the member has to wait first.
func (l *Leader) refusal(m gossip.Member) string {
	if m.Cluster != "" && m.Cluster != l.data.Cluster() {
		return l.foreign(m)
	}
	if why := tooOld(m.Format, l.registry.Head().Format(), m.Version); why != "" {
		return why
	}
	said := peers.Hello{
		Replica: peers.Replica{Name: m.Name},
		Starts:  storage.Starts{Count: m.Start, Nonces: []uint32{m.Nonce}},
		Last:    math.MaxUint64,
	}
	known, v := l.peers.Judge(m.ID, said)
	return v.Explain(known, said)
}

// afterProbe decides whether to add a member now. The answered argument is true if the member
// responded to the leader's probe under its own ID. Only that response counts as a sign of life,
// because gossip keeps reporting a replica for a while after the replica was killed and removed.
func afterProbe(answered bool, state peers.State) (add bool, waits Admission) {
	switch {
	case answered:
		return true, Admission{}
	// The replica is dead, but gossip has not noticed yet.
	case state == peers.Dead:
		return false, Admission{}
	}
	return false, Admission{Delayed: "it does not respond on its cluster port"}
}
