package search

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

const (
	// stepsWithin bounds how long all steps together may take.
	stepsWithin = 30 * time.Minute
	// convergeWithin is how long a cluster may take to heal after the operator last had to act.
	convergeWithin = time.Minute
	// backlogWithin is how long an nsqd may take to send the commands that have queued up. With -register-window=0,
	// each takes a commit at every replica in turn.
	backlogWithin = 5 * time.Minute
	// greenWithin is how long findings may outlast their cause. The finding about a restart loop or a
	// repeated error clears only once the next occurrence is overdue, which may take minutes.
	greenWithin = 6 * time.Minute
	// adviceInterval is how often the operator looks at the findings.
	adviceInterval = 5 * time.Second
	// expiryCommits is how long after the grace period an expiry may take to commit.
	expiryCommits = 15 * time.Second
)

// settle waits for all steps to end, and checks that every cluster heals, clears its findings and
// has lost no data. If linger is true, settle also waits for leftovers such as orphaned sessions to
// expire.
func (r *run) settle(linger bool) {
	r.awaitSteps()
	r.Logf("all steps have ended")
	r.must(checkHealing, r.eachGroup((*group).heal))
	r.must(checkJournalsDrain, r.eachGroup((*group).drain))
	r.endQuiet()
	r.must(checkClients, r.eachGroup(func(g *group) error { return g.workload.finish() }))
	r.finishDeletions()
	r.must(checkListed, r.await(backlogWithin, func() error { return r.eachGroup((*group).nsqdsIdle) }))
	r.must(checkListed, r.await(convergeWithin, func() error { return r.eachGroup((*group).nsqdsListed) }))
	r.must(checkSessions, r.await(convergeWithin, func() error { return r.eachGroup((*group).sessionsMatch) }))
	r.must(checkOwed, r.eachGroup((*group).checkRepairs))
	r.must(checkFindingsClear, r.await(greenWithin, func() error { return r.eachGroup((*group).green) }))
	if linger {
		r.must(checkNoLeftovers, r.eachGroup(func(g *group) error {
			// The grace period of an ephemeral name begins when its orphan has expired.
			return g.await(2*(g.setup.grace()+expiryCommits), g.tidy)
		}))
	}
	r.sleep(soon) // The last sightings are still waiting for their verdict.
	for _, g := range r.groups {
		if g.installed() {
			g.startWorkload()
		}
	}
}

func (r *run) awaitSteps() {
	r.must(checkStepsEnd, r.await(stepsWithin, func() error {
		if r.activeSteps > 0 {
			return fmt.Errorf("%d steps are still in progress", r.activeSteps)
		}
		return nil
	}))
}

// heal waits for the group to converge. If the cluster cannot heal without an operator, heal
// follows the advice in the findings.
func (g *group) heal() error {
	const maxActions = 3 * maxNodes
	g.workload.pause()
	acted := time.Now()
	for actions := 0; ; {
		err := g.await(adviceInterval, g.converged)
		switch {
		case err == nil:
			return nil
		case time.Since(acted) > convergeWithin || actions > maxActions:
			g.logFindings()
			return fmt.Errorf("%s after the last action: %w", time.Since(acted), errors.Unwrap(err))
		case g.followAdvice():
			acted = time.Now()
			actions++
		}
	}
}

// drain waits until every replica has committed its pending changes. It suspends the probe writes,
// because a new write would flush the pending changes and hide a stuck journal.
func (g *group) drain() error {
	g.draining = true
	defer func() { g.draining = false }()
	return g.await(convergeWithin, func() error {
		g.observe()
		if waiting := g.nodesWhere(func(n *node) bool { return n.inspection.Pending > 0 }); len(waiting) > 0 {
			return fmt.Errorf("%v have pending changes", waiting)
		}
		return nil
	})
}

// converged returns nil if the ground truth is that of a healthy cluster of exactly the group's nodes.
func (g *group) converged() error {
	g.observe()
	leader := g.leader()
	if leader == nil {
		return errors.New("there is no leader")
	}
	for _, n := range g.nodes {
		votes, in := leader.inspection.Servers[n.inspection.ID]
		switch {
		case !n.isOpen || !n.isMember() || !in || n.isStale:
			return fmt.Errorf("%s is not a running member", n)
		case !n.inspection.Ready || votes == n.reader:
			return fmt.Errorf("%s is not ready, or has the wrong role", n)
		case n.inspection.Term != leader.inspection.Term || len(n.inspection.Servers) != len(g.nodes):
			return fmt.Errorf("%s is in term %d with %d servers", n, n.inspection.Term, len(n.inspection.Servers))
		case !maps.Equal(n.inspection.Servers, leader.inspection.Servers):
			return fmt.Errorf("%s does not have the leader's configuration", n)
		}
	}
	return nil
}

// followAdvice carries out the first action that a finding recommends and that the cluster really
// needs, and reports whether there was such an action. It ignores all other advice, because in those
// cases the cluster must heal by itself.
func (g *group) followAdvice() bool {
	if g.doomed && !slices.ContainsFunc(g.nodes, func(n *node) bool {
		return n.isMember() && n.inspection.LastIndex > 0
	}) {
		g.recoverFromSurvivor() // No replica is left that knows the cluster.
		return true
	}
	if g.keepLargestSide() {
		return true
	}
	if g.id == "" && slices.ContainsFunc(g.nodes, (*node).hasStaleJoin) {
		g.Logf("correct -join, because addresses have changed before the cluster formed")
		for _, n := range g.nodes {
			n.awaitClaim()
			n.stop()
			n.configure(true)
			n.release()
		}
		return true
	}
	for _, at := range slices.Clone(g.nodes) {
		status, err := at.status()
		if err != nil {
			continue
		}
		for _, f := range findings.WithoutNotes(status.Findings) {
			if act := g.actionFor(at, f); act != nil {
				g.Logf("follow the advice of %s: %s: %s", at, f.What, f.Do)
				defer g.disturb().end()
				act()
				return true
			}
		}
	}
	return g.removeReplacedReader() || g.keepWorkingSide()
}

// removeReplacedReader removes a retired reader that has a successor, and reports whether there was one. No finding
// reports such a reader, and the leader would remove it only after an hour.
func (g *group) removeReplacedReader() bool {
	leader := g.leader()
	if leader == nil || len(g.nodes) == len(g.voters()) {
		return false
	}
	for _, id := range slices.Sorted(maps.Keys(leader.inspection.Servers)) {
		if !leader.inspection.Servers[id] && !slices.ContainsFunc(g.nodes, func(n *node) bool {
			return n.inspection.ID == id
		}) {
			defer g.disturb().end()
			return leader.command("/cluster/remove?id="+id) == nil
		}
	}
	return false
}

// keepLargestSide changes the operator's choice between the sides of a split brain, if another side
// works and has more machines. It reports whether the choice has changed.
func (g *group) keepLargestSide() bool {
	g.observe()
	size := func(cluster string) int {
		return len(g.nodesWhere(func(n *node) bool { return n.inspection.Cluster == cluster }))
	}
	for _, n := range g.nodes {
		if n.leadsOtherSide() && size(n.inspection.Cluster) > size(g.id) {
			g.adopt(n.inspection.Cluster)
			return true
		}
	}
	return false
}

// keepWorkingSide switches to a working side of a split brain, however small, if the operator's side has lost its
// majority for good. It reports whether the choice has changed.
func (g *group) keepWorkingSide() bool {
	working := g.nodesWhere((*node).leadsOtherSide)
	if !g.doomed || g.leader() != nil || len(working) == 0 {
		return false
	}
	g.adopt(working[0].inspection.Cluster)
	return true
}

// leadsOtherSide reports whether the node leads a side of a split brain that the operator has not chosen.
func (n *node) leadsOtherSide() bool { return n.isObsolete() && n.isOpen && n.inspection.Leads }

// actionFor returns the action that a node's finding recommends, or nil if the finding recommends
// nothing that is needed.
func (g *group) actionFor(at *node, f api.Finding) func() {
	g.observe()
	offers := func(command string) bool { return strings.Contains(f.What+f.Do, command) }
	switch {
	case g.doomed && offers("`raftlookupd recover"):
		return g.recoverFromSurvivor
	case g.doomed && g.leader() == nil: // A leader of two voters may still have removed the lost one in time.
		return nil
	}
	for _, name := range f.Where {
		if offers("`lookupctl remove "+name+"`") && at.inspection.Ready && g.needsRemoval(name) {
			return func() { _ = at.command("/cluster/remove?name=" + name) }
		}
	}
	// A merge ends with the reset of every replica outside the cluster that the operator keeps.
	offersReset := offers("&& mv ") || offers("move the files out of its data path") || offers(diag.MergeAdvice)
	for _, n := range g.nodes {
		// A split brain names the other side, but the operator decides which side to keep.
		aboutItself := len(f.Where) == 0 || f.Kind == diag.SplitBrain
		concerned := slices.Contains(f.Where, n.Name()) || (aboutItself && n == at)
		switch {
		case !concerned:
		case n.needsReset() && offersReset:
			return n.reset
		case n.needsAddress() && offers("`lookupctl join ADDRESS`") && len(g.members()) > 0:
			address := pick(g.Rand, g.members()...).GossipAddress()
			return func() { _ = n.command("/cluster/join?address=" + address) }
		}
	}
	return nil
}

// needsRemoval reports whether the named machine is retired and must be removed by the operator,
// because the leader is not required to remove it automatically.
func (g *group) needsRemoval(name string) bool {
	leader := g.leader()
	if leader == nil || slices.ContainsFunc(g.nodes, func(n *node) bool { return n.Name() == name }) {
		return false
	}
	servers := leader.inspection.Servers
	readers := len(g.nodes) - len(g.voters())
	return g.removesSlowly() || countVoters(servers)%2 == 1 || len(servers)-countVoters(servers) > readers
}

// needsReset reports whether a node must be wiped before it can rejoin. That is the case if its data is an
// old copy or belongs to a cluster that a recovery has replaced. It is also the case if the node may have
// missed the initial keys or a key rotation, and cannot fetch the keys over TLS.
func (n *node) needsReset() bool {
	g := n.group
	leader := g.leader()
	if lost := n.isObsolete() || n.isStale; lost || leader == nil {
		return lost
	}
	_, in := leader.inspection.Servers[n.inspection.ID]
	// A first leader may also have created keys and died before any other replica had them.
	own, _ := os.ReadFile(filepath.Join(n.DataPath(), "keys.json"))
	current, _ := os.ReadFile(filepath.Join(leader.DataPath(), "keys.json"))
	ledFirst := n.inspection.ID == g.ledger.firstLeader(g.id)
	lacksKeys := n.isMember() && (own == nil || (ledFirst && !bytes.Equal(own, current)))
	return (g.keysRotated || lacksKeys) && !in && g.setup.Security != RequireTLS
}

// needsAddress reports whether a node that belongs to no cluster needs "lookupctl join". That is the
// case if the node was told to leave, or if none of its -join addresses leads to a member.
func (n *node) needsAddress() bool {
	return n.inspection.Cluster == "" && (n.mayLeave || !slices.ContainsFunc(n.group.members(), n.joins))
}

// hasStaleJoin reports whether the node's -join addresses miss another node.
func (n *node) hasStaleJoin() bool {
	return len(n.joinAddrs) > 0 && slices.ContainsFunc(n.group.nodes, func(other *node) bool { return !n.joins(other) })
}

func (g *group) logFindings() {
	for _, n := range g.nodes {
		status, err := n.status()
		g.Logf("STATUS %s: %v %s; waiting for: %s", n, err, status.Summary.Title, status.WaitingFor)
		for _, f := range findings.WithoutNotes(status.Findings) {
			g.Logf("FINDING at %s: %s %s %v: %s: %s", n, f.Severity, f.Kind, f.Where, f.What, f.Do)
		}
	}
}

// green returns nil if every replica reports exactly the group's members, and no finding that is untrue.
func (g *group) green() error {
	if err := g.converged(); err != nil {
		return err
	}
	for _, n := range g.nodes {
		status, err := n.status()
		if err != nil {
			return err
		}
		for _, f := range findings.WithoutNotes(status.Findings) {
			if !g.isTrue(f) {
				return fmt.Errorf("%s reports %s: %s", n, f.Kind, f.What)
			}
		}
		for _, m := range status.Members {
			ours := slices.ContainsFunc(g.nodes, func(n *node) bool { return n.inspection.ID == m.ID })
			// Allow a member of the other cluster, which may have taken over an IP address in this
			// daemon's -join.
			if !ours && (m.Health != api.HealthOtherCluster || g.setup.Join != JoinIPs) {
				return fmt.Errorf("%s lists %s (%.8s) as %q", n, m.Name, m.ID, m.Health)
			}
		}
		if want := len(g.voters()); status.Voting.Able != want || status.Voting.MayFail != (want-1)/2 {
			return fmt.Errorf("%s reports %+v for %d healthy voters", n, status.Voting, want)
		}
	}
	return nil
}

// isTrue reports whether a finding is still legitimate after the group has converged.
func (g *group) isTrue(f api.Finding) bool {
	switch f.Kind {
	case diag.Voters:
		voters := g.voters()
		return len(voters)%2 == 0 || (len(voters) == 1 && voters[0].bootstrapExpect > 1)
	case diag.NoJoin:
		// The first machine of a cluster that has grown gets -join only when it needs it.
		return !slices.ContainsFunc(g.nodes, func(n *node) bool {
			return slices.Contains(f.Where, n.Name()) && slices.ContainsFunc(n.Flags, func(flag string) bool {
				return strings.HasPrefix(flag, "-join=")
			})
		})
	case diag.Missing:
		// The named machine was retired, and the operator has not confirmed its removal.
		return !slices.ContainsFunc(g.nodes, func(n *node) bool { return slices.Contains(f.Where, n.Name()) })
	case diag.NsqdGone:
		return slices.ContainsFunc(g.nsqds, func(d *nsqd) bool { return d.process == nil })
	case diag.NotEnrolled:
		return !slices.ContainsFunc(g.nsqds, func(d *nsqd) bool { return d.process != nil && d.mode == AllAddresses })
	case diag.OverlayUnsafe:
		return slices.ContainsFunc(g.nsqds, func(d *nsqd) bool { return d.process != nil && d.mode != AllAddresses })
	case diag.Suspended:
		return slices.ContainsFunc(g.nsqds, func(d *nsqd) bool {
			return slices.ContainsFunc(sortedEntries(d.drops), func(e entry) bool { return e.Topic == f.Topics[0] })
		})
	case diag.ChannelUnheld:
		// The nsqds delete channels that the registry keeps.
		return len(g.nsqds) > 0
	case diag.TopicDeleted:
		// A deletion has removed the last channel of a topic that an nsqd still has.
		return slices.ContainsFunc(g.runningNsqds(), func(d *nsqd) bool {
			return d.has(entry{Topic: f.Topics[0]}) && !slices.ContainsFunc(channelNames, func(channel string) bool {
				return d.has(entry{Topic: f.Topics[0], Channel: channel})
			})
		})
	case diag.ChannelDeleted:
		// A client has deleted a channel only in the registry, or while an nsqd was away.
		return slices.ContainsFunc(g.runningNsqds(), func(d *nsqd) bool {
			return slices.ContainsFunc(deletableChannels, func(channel string) bool {
				return d.has(entry{Topic: f.Topics[0], Channel: channel})
			})
		})
	case diag.AllNsqdsDrained:
		running := g.runningNsqds()
		return len(running) > 0 && !slices.ContainsFunc(running, func(d *nsqd) bool { return !d.undrainFailed })
	case diag.TopicWaiting:
		return g.hasTopicWithoutChannels(f.Topics[0])
	case diag.TopicPaused:
		return len(g.runningNsqds()) < len(g.nsqds)
	case diag.RestartBlocked:
		return slices.ContainsFunc(g.nodes, func(n *node) bool {
			return n.damaged && slices.Contains(f.Where, n.Name())
		})
	}
	return false
}

// tidy returns nil if no orphan, stopped nsqd, pending change or temporary file remains.
func (g *group) tidy() error {
	g.observe()
	running := len(g.runningNsqds())
	for _, n := range g.nodes {
		counts := n.inspection.Registry.Counts()
		if counts.Orphans > 0 || counts.Producers != running || n.inspection.Pending > 0 {
			return fmt.Errorf("%s has %+v and %d pending changes, with %d nsqds running",
				n, counts, n.inspection.Pending, running)
		}
		for _, pattern := range []string{"*.tmp", "snapshots/*.tmp"} {
			if files, _ := filepath.Glob(filepath.Join(n.DataPath(), pattern)); len(files) > 0 {
				return fmt.Errorf("%s has the temporary files %v", n, files)
			}
		}
	}
	return errors.Join(g.nsqdsListed(), g.ephemeralsExpired())
}
