package search

import (
	"errors"
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/nsqlookupd"
)

// Every write flushes a journal, renews a cache and wakes whatever waits for the next entry. Steady traffic
// therefore repairs damage that an idle cluster would keep. See Plan.Quiet.

// quietTime is how long a quiet run stays quiet after its clusters have healed. They must come to rest in that
// time, which ends before the checkpoint that the leader commits after 30 idle seconds.
const quietTime = 25 * time.Second

// isQuiet reports whether the clients must hold back their writes and their linearizable reads. Consumers go on
// polling, nsqds go on sending PINGs, and steps are not affected.
func (r *run) isQuiet() bool { return r.wentQuiet && time.Since(r.lastStep) >= busyTime }

// endQuiet checks that the clusters come to rest without the help of a write, and lets the clients write again.
func (r *run) endQuiet() {
	if !r.wentQuiet {
		return
	}
	end := time.Now().Add(quietTime)
	r.must(checkRest, r.await(quietTime, func() error {
		// A reason to keep a view counts only at the end, because the replica must leave the view once it is gone.
		final := time.Until(end) <= soon
		return r.eachGroup(func(g *group) error { return g.atRest(final) })
	}))
	r.sleep(time.Until(end))
	r.wentQuiet = false
}

// atRest returns nil if every replica has applied the whole log, and serves the replicated registry. If
// allowViews is true, a replica that still has a reason to keep its view may serve that instead.
func (g *group) atRest(allowViews bool) error {
	if err := g.converged(); err != nil {
		return err
	}
	last, known := g.ledger.lastAppliedBefore(g.id, never)
	if !known {
		return errors.New("nothing has been committed")
	}
	for _, n := range g.nodes {
		if index := n.inspection.Registry.Index(); index < last.index || n.inspection.Pending > 0 {
			return fmt.Errorf("%s is at index %d of %d, with %d pending changes",
				n, index, last.index, n.inspection.Pending)
		}
		s := g.consume(n, nsqlookupd.Listing{Path: "/topics"})
		overlay := s.response.Header.Get("X-Raftlookup-Overlay")
		excused := allowViews && n.mayUseView(s.began)
		if !s.served() || (overlay != "" && !excused) {
			return fmt.Errorf("/topics at %s got status %d, overlay %q and error %v",
				n, s.response.Code, overlay, s.err)
		}
	}
	return nil
}
