package search

import (
	"net/http"
	"time"
)

const (
	// probeAfter is how long a cluster may go without an acknowledged write before it is probed.
	probeAfter = 3 * time.Second
	// resumeWithin is how long a majority that can talk may take to accept writes again.
	resumeWithin = 12 * time.Second
	// reportWithin is how long a replica may take to report that its cluster cannot commit.
	reportWithin = 20 * time.Second
)

// probeProgress checks that writes resume once a majority can talk, and that a cluster that cannot
// commit is not reported as healthy.
func (g *group) probeProgress() {
	for {
		g.sleep(time.Second)
		if time.Since(g.lastCommit) < probeAfter {
			continue
		}
		began := time.Now()
		var content []*node
		if began.Sub(g.lastCommit) >= reportWithin {
			content = g.reportingHealth(began.Add(-reportWithin))
		}
		g.together(g.members(), func(n *node) {
			if _, err := n.request(http.MethodPost, "/topic/create?topic=probe", nil); err == nil {
				g.lastCommit = time.Now()
			}
		})
		g.observe()
		since := began.Add(-resumeWithin)
		if g.lastCommit.After(since) {
			continue
		}
		if len(content) > 0 && !g.changedSince(began.Add(-probeAfter)) {
			g.abort("stalls are reported", "%v report no problem, but nothing was committed for %s",
				content, time.Since(g.lastCommit))
		}
		quorum := g.findQuorum(
			func(n *node) bool { return n.isMember() && !n.stale && n.upFor(since) && !g.hadDiskFault(n, since) },
			func(a, b *node) bool { return !g.impaired(a, b, since) })
		if quorum != nil {
			g.abort("writes resume", "%v are a majority and can talk, but nothing was committed for %s",
				quorum, time.Since(g.lastCommit))
		}
	}
}

// reportingHealth returns the members that have been up since the given time, and report neither a
// problem nor a warning.
func (g *group) reportingHealth(since time.Time) (content []*node) {
	g.together(g.members(), func(n *node) {
		if status, err := n.status(); err == nil && n.upFor(since) && status.Summary.Severity == "" {
			content = append(content, n)
		}
	})
	return content
}
