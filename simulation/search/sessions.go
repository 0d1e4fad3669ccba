package search

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	// expiryDelay is how long after its grace period a working leader may take to remove an orphan.
	expiryDelay = 5 * time.Second
	// takeoverDelay is how long a new leader may take to remove an orphan that is overdue at its election. Its
	// predecessor may have joined or restarted later, and so have counted a shorter age.
	takeoverDelay = 2 * time.Second
)

// checkExpiry checks that an entry removes no orphan before its grace period is over, unless it comes from a
// journal, which knows that the nsqd has reconnected or stopped. It may be called from any goroutine in the bubble.
func (g *group) checkExpiry(cluster string, before *fsm.State, entry *raft.Log) {
	if before.Counts().Orphans == 0 {
		return
	}
	if batch, err := fsm.CheckBatch(entry.Data); err == nil {
		g.noteRestart(position{cluster, entry.Index}, before, batch)
		return
	}
	var snapshot bytes.Buffer
	registry := fsm.New()
	if _, err := before.WriteTo(&snapshot); err != nil || registry.Restore(&snapshot) != nil {
		return // checkSnapshot reports this.
	}
	if _, err := registry.ApplyAt(0, entry.Index, entry.Data); err != nil {
		return
	}
	remaining := registry.State().Orphans()
	for _, orphans := range before.Orphans() {
		since, known := g.ledger.appliedAt(cluster, orphans.Since)
		if lost, restarted := g.lostAt.Load(position{cluster, orphans.Since}); restarted {
			since = lost.(time.Time)
		}
		if known && !slices.Contains(remaining, orphans) {
			g.assert(checkGraceKept, time.Since(since) >= g.setup.grace(),
				"entry %d removes the orphans of entry %d, which date from %s; the grace period is %s",
				entry.Index, orphans.Since, g.clock(since), g.setup.grace())
		}
	}
}

// noteRestart records if a batch restarts a lost replica. Its sessions become the orphans of that entry, but
// their grace period goes on.
func (g *group) noteRestart(at position, before *fsm.State, batch fsm.Header) {
	replica, _ := before.Replica(batch.Replica)
	if !replica.Lost || batch.Incarnation <= replica.Incarnation {
		return
	}
	// The groups are sorted, and the loss made the last one.
	for _, orphans := range before.Orphans() {
		lost, known := g.ledger.appliedAt(at.cluster, orphans.Since)
		if known && orphans.Replica == replica.ID && orphans.Incarnation == replica.Incarnation {
			g.lostAt.Store(at, lost)
		}
	}
}

// watchOrphans checks that orphans expire, whoever leads. They age at each replica while it follows a leader and
// no link or disk is faulty.
func (g *group) watchOrphans() {
	leader := g.leader()
	working := leader != nil && !g.anyFault(time.Now().Add(-soon), func(f *fault) bool {
		return len(f.links)+len(f.disks) > 0
	})
	for _, n := range g.nodes {
		ages := make(map[fsm.OrphanGroup]time.Duration)
		if n.isOpen && n.inspection.Ready {
			for _, orphans := range n.inspection.Registry.Orphans() {
				ages[orphans] = n.orphanAges[orphans]
				if orphans.Since != 0 && working && n.inspection.Term == leader.inspection.Term {
					ages[orphans] += monitorInterval
				}
				if n != leader {
					ages[orphans] = min(ages[orphans], g.setup.grace()+expiryDelay-takeoverDelay)
				} else if working {
					g.verify(checkGraceEnds, ages[orphans] <= g.setup.grace()+expiryDelay,
						"%s leads, and has known the orphans of entry %d for %s; the grace period is %s",
						n, orphans.Since, ages[orphans], g.setup.grace())
				}
			}
		}
		n.orphanAges = ages
	}
}

// sessionsMatch returns nil if each connection of a running nsqd is one session with all the nsqd's names, and no
// live session remains of an nsqd that has stopped. The listings would hide either fault behind other sessions.
func (g *group) sessionsMatch() error {
	g.observe()
	leader := g.leader()
	if leader == nil {
		return errors.New("there is no leader")
	}
	registry := leader.inspection.Registry
	for _, d := range g.nsqds {
		for _, n := range g.members() {
			if err := d.sessionMatches(registry, n); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *nsqd) sessionMatches(registry *fsm.State, n *node) error {
	live := slices.DeleteFunc(d.detail(registry).Sessions, func(s fsm.SessionRow) bool {
		return s.Orphan || s.SessionKey.Replica != n.inspection.ID
	})
	c := d.contact(n)
	switch {
	case d.process == nil && d.troubled.IsZero() && len(live) > 0:
		return fmt.Errorf("%s has stopped, but has a session at %s", d.name(), n)
	case d.process == nil || !c.connected || c.connectedAt.Before(n.startedAt):
		return nil
	case len(live) == 0:
		return fmt.Errorf("%s is connected to %s, but has no session there", d.name(), n)
	}
	session := slices.MaxFunc(live, func(a, b fsm.SessionRow) int { return cmp.Compare(a.Number, b.Number) })
	producer := d.key()
	for _, name := range sortedEntries(d.names) {
		deleted := d.group.mayBeDeleted(name, d.names[name]) && !d.group.lastDeletion(name).undone
		if !deleted && !registry.Registered(producer, session.SessionKey, name.Topic, name.Channel) {
			return fmt.Errorf("the session of %s at %s lacks %s", d.name(), n, name)
		}
	}
	return nil
}
