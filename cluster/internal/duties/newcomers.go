package duties

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// maxNewcomers is how many new replicas the leader brings up to date at the same time. The others wait.
	maxNewcomers = 8
	// maxAdded is how many new replicas the leader adds within newcomerTime.
	maxAdded = 30
	// newcomerTime is for how long a new replica that does not catch up keeps the others waiting.
	newcomerTime = time.Minute
)

// newcomers limits how fast the cluster grows, because each new replica gets the whole log, and the leader keeps
// calling it. Its methods may be called from any goroutine.
type newcomers struct {
	mu     sync.Mutex
	behind map[string]time.Time // when those were added that have not caught up yet, by id
	added  []time.Time          // when each was added
}

// reset forgets the replicas that have not caught up, because a new term begins.
func (n *newcomers) reset() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.behind)
}

// waits returns why a further replica has to wait, or "".
func (n *newcomers) waits(now time.Time) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.added = slices.DeleteFunc(n.added, func(t time.Time) bool { return now.Sub(t) >= newcomerTime })
	switch {
	case len(n.behind) >= maxNewcomers:
		return fmt.Sprintf("%d new replicas have not caught up yet, and no more are added meanwhile: "+
			"it follows when one of them has, or within %s", len(n.behind), newcomerTime)
	case len(n.added) >= maxAdded:
		return fmt.Sprintf("%d new replicas were added within %s, and no more are: it follows soon",
			len(n.added), newcomerTime)
	}
	return ""
}

// add records that a replica was added.
func (n *newcomers) add(id string, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.behind == nil {
		n.behind = make(map[string]time.Time)
	}
	n.behind[id] = now
	n.added = append(n.added, now)
}

// settle forgets the replicas that have caught up, and those that were added newcomerTime ago. It returns the latter.
func (n *newcomers) settle(now time.Time, caughtUp func(id string) bool) (late []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, since := range n.behind {
		switch {
		case caughtUp(id):
			delete(n.behind, id)
		case now.Sub(since) >= newcomerTime:
			delete(n.behind, id)
			late = append(late, id)
		}
	}
	return late
}

// settleNewcomers makes room for further new replicas. It removes those that have stopped to answer before they had
// caught up. If they come back, they are added again.
func (l *Leader) settleNewcomers(ctx context.Context) {
	servers, last := l.servers.All(), l.applied.Load()
	late := l.newcomers.settle(time.Now(), func(id string) bool {
		_, in := servers[id]
		return !in || isCaughtUp(l.peers.Get(id).Acked, last)
	})
	for _, id := range late {
		err := l.removeServer(id, func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := checkNonvoter(l.servers.All(), id); err != nil {
				return err
			}
			return l.detector.CheckDead(ctx, id)
		})
		if err != nil {
			l.log.Warn("a new replica does not catch up",
				"name", l.directory.NameOf(id), "id", id, "added_before", newcomerTime, "stays", err)
			continue
		}
		l.log.Warn("removed a new replica, because it died before it had caught up",
			"name", l.directory.NameOf(id), "id", id)
	}
}

// isCaughtUp reports whether a replica that has acknowledged the entries up to acked has all but a few of those up to
// last.
func isCaughtUp(acked, last uint64) bool { return acked > 0 && acked+healthyLag >= last }
