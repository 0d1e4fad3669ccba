package search

import (
	"net/http"
	"slices"
	"time"
)

const (
	// probeAfter is how long a cluster may go without an acknowledged write before it is probed.
	probeAfter = 3 * time.Second
	// resumeWithin is how long a connected majority may take to accept writes again.
	resumeWithin = 12 * time.Second
	// reportWithin is how long a replica may take to report that its cluster cannot commit.
	reportWithin = 20 * time.Second
)

// probeProgress checks that writes resume once a majority can communicate, and that a cluster that
// cannot commit is not reported as healthy.
func (g *group) probeProgress() {
	// A lack of commits means nothing while nobody writes.
	var lastQuiet time.Time
	for {
		g.sleep(time.Second)
		if g.isQuiet() {
			lastQuiet = time.Now()
		}
		if g.draining || g.isQuiet() {
			continue
		}
		if time.Since(g.lastCommit) < probeAfter {
			g.probeEachMember()
			continue
		}
		began := time.Now()
		var content []*node
		asked := began.Sub(latest(g.lastCommit, lastQuiet)) >= reportWithin
		if asked {
			content = g.reportingHealth(began.Add(-reportWithin))
		}
		g.together(g.members(), func(n *node) { _ = n.write() })
		g.observe()
		since := began.Add(-resumeWithin)
		resumed := g.lastCommit.After(since)
		if !resumed && asked && !g.changedSince(began.Add(-probeAfter)) {
			g.verify(checkStallReported, len(content) == 0, "%v report no problem, but nothing was committed for %s",
				content, time.Since(g.lastCommit))
		}
		quorum := g.findQuorum(
			func(n *node) bool { return n.worksSince(since) },
			func(a, b *node) bool { return !g.impaired(a, b, since) })
		// A configuration that has just been committed may have made them a majority only now.
		if quorum != nil && g.ledger.committed(g.id).appliedAt.Before(since) && lastQuiet.Before(since) {
			g.verify(checkWritesResume, resumed, "%v are a majority and can talk, but nothing was committed for %s",
				quorum, time.Since(g.lastCommit))
		}
	}
}

// worksSince reports whether the node has been a running member with a working disk since the given time.
func (n *node) worksSince(since time.Time) bool {
	return n.isMember() && !n.isStale && n.upFor(since) && !n.paused && n.resumedAt.Before(since) &&
		!n.group.hadDiskFault(n, since)
}

func (n *node) write() error {
	_, err := n.request(http.MethodPost, "/topic/create?topic=probe", nil)
	if err == nil {
		n.noteCommit()
	}
	return err
}

func (n *node) noteCommit() {
	if n.isMember() {
		n.lastCommit = time.Now()
		n.group.lastCommit = time.Now()
	}
}

// probeEachMember checks that each member accepts writes once no fault affects that member or the
// leader, even if other replicas are still faulty.
func (g *group) probeEachMember() {
	since := time.Now().Add(-resumeWithin)
	unaffected := func(n *node) bool {
		_, in := g.ledger.committed(g.id).servers[n.inspection.ID]
		return in && !n.mayLeave && n.worksSince(since)
	}
	due := func(n *node) bool {
		leader := g.leader()
		return n.lastCommit.Before(since) && unaffected(n) && leader != nil && unaffected(leader) &&
			!g.changedSince(since) && !g.anyFault(since, func(f *fault) bool { return len(f.disks) > 0 }) &&
			!slices.ContainsFunc(g.nodes, func(other *node) bool { return g.impaired(leader, other, since) })
	}
	g.together(g.nodesWhere(due), func(n *node) {
		err := n.write()
		if err != nil {
			// An election or a membership change may have failed the first write.
			err = n.write()
		}
		if err == nil || (due(n) && time.Since(g.lastCommit) < resumeWithin) {
			g.verify(checkCatchUp, err == nil, "%s has had no fault for %s, but fails a write: %v",
				n, resumeWithin, err)
		}
	})
}

// reportingHealth returns the members that have been up since the given time and that report
// neither a problem nor a warning.
func (g *group) reportingHealth(since time.Time) (content []*node) {
	g.together(g.members(), func(n *node) {
		if status, err := n.status(); err == nil && n.upFor(since) && status.Summary.Severity == "" {
			content = append(content, n)
		}
	})
	return content
}
