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

// reconcileMembers adds the members that gossip reports to Raft's servers, as non-voters. Autopilot makes voters of
// them. It looks after each change that gossip reports, and every AdmissionPeriod, until the context ends.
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

// ReconcileMember adds a member to the cluster if it is not part of it yet. It returns why the member has to wait, or
// the zero Admission. It may block for seconds.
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
	// Accepting the keys is how a replica consents to joining. Nothing may change before that.
	added, err := l.keys.Admit(ctx, m.ID)
	defer added()
	if err != nil {
		return Admission{Delayed: "it does not take the keys of the cluster: " + err.Error()}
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

// prepareAdmission removes the dead servers whose name a new replica takes. It returns an error if the
// replica must not be added now. The caller holds l.reconfiguring.
func (l *Leader) prepareAdmission(ctx context.Context, m gossip.Member, namesakes []string) error {
	if me, _ := l.members.Get(l.data.ID); me.Left {
		return errors.New("the leader is leaving the cluster")
	}
	for _, id := range namesakes {
		err := l.detector.CheckDead(ctx, id)
		if err == nil {
			err = l.removeLocked(id)
		}
		if err != nil {
			return fmt.Errorf("the dead replica %.8s… of its name is not removed yet: %w", id, err)
		}
		l.log.Warn("a new replica replaces a dead one of its name", "name", m.Name, "dead", id, "new", m.ID)
	}
	return nil
}

// candidate is a member that gossip reports.
type candidate struct {
	gossip.Member
	self    bool // it is the leader itself
	server  bool // it is one of Raft's servers already
	leaving bool // see isLeaving
}

// waits reports whether the member wants to be part of the cluster and is not yet.
func (c candidate) waits() bool { return c.Alive && !c.Left && !c.self && !c.server && !c.leaving }

// isLeaving reports whether the leader has removed the member because it leaves, and gossip does not report that yet.
func (l *Leader) isLeaving(m gossip.Member) bool {
	removed, ok := l.Leaving.Load(m.ID)
	if ok && !stillLeaves(m, removed.(uint64)) {
		l.Leaving.Delete(m.ID)
		return false
	}
	return ok
}

// stillLeaves reports whether gossip does not know yet that the member, which was removed in the given incarnation,
// leaves. With another incarnation the replica has started again, and may be added.
func stillLeaves(m gossip.Member, removed uint64) bool { return !m.Left && m.Incarnation == removed }

// refusal returns why a member may not be part of the cluster, or "". Waiting does not change it.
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

// afterProbe decides whether a member is added now, or has to wait. answered says that it has answered the leader under
// its own id. Nothing else counts as a sign of life, because gossip still reports a replica for a while after it was
// killed and removed.
func afterProbe(answered bool, state peers.State) (add bool, waits Admission) {
	switch {
	case answered:
		return true, Admission{}
	case state == peers.Dead: // gossip has not noticed yet
		return false, Admission{}
	}
	return false, Admission{Delayed: "it does not answer at its cluster port"}
}
