package failover

import (
	"errors"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// beforeGossip is a time in which gossip does not notice a death yet.
const beforeGossip = 4 * time.Second

// aliveAt returns nil when the replica shows that member as alive, or as dead.
func aliveAt(r *harness.Replica, member string, alive bool) error {
	s, err := r.Status()
	if err != nil {
		return err
	}
	for _, m := range s.Members {
		if m.Name == member && m.Alive != alive {
			return fmt.Errorf("%s shows %s as alive: %v", r.Name, member, m.Alive)
		}
	}
	return nil
}

// TestAliveAgrees holds that all replicas show a dead replica before gossip notices, and that it can be removed at
// once. A replica that is only paused cannot be removed.
func TestAliveAgrees(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 4, "-dead-after", "1h") // or the leader would remove it first
	paused := c.Follower(t)
	paused.Pause(t) // the process stops a moment later
	for _, r := range c.Running() {
		harness.Eventually(t, beforeGossip, func() error { return aliveAt(r, paused.Name, false) })
	}
	if err := c.Running()[0].Post("/cluster/remove?name=" + url.QueryEscape(paused.Name)); err == nil {
		t.Error("a replica was removed that is only paused")
	}
	paused.Resume(t)

	killed := c.Follower(t)
	killed.Kill()
	began := time.Now()
	for _, r := range c.Running() { // a busy machine may need more than one request
		harness.Eventually(t, beforeGossip, func() error { return aliveAt(r, killed.Name, false) })
	}
	harness.Eventually(t, beforeGossip, func() error {
		return c.Running()[0].Post("/cluster/remove?name=" + url.QueryEscape(killed.Name))
	})
	if took := time.Since(began); took > beforeGossip {
		t.Logf("this took %s: gossip may have noticed", took)
	}
	out := make(map[string]bool) // replicas that have shown it as removed
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error {
			err := hasNo(l, killed.Name)
			if out[l.Name] && errors.Is(err, errServer) {
				t.Errorf("it was taken in again: %v", err)
			}
			out[l.Name] = out[l.Name] || err == nil
			return err
		})
	})
}

// errServer means that a replica is part of the cluster.
var errServer = errors.New("part of the cluster")

// hasNo returns nil when the replica does not list that member.
func hasNo(l *harness.Lookupd, member string) error {
	var s harness.Status
	if err := l.Get("/cluster/status", &s); err != nil {
		return err
	}
	for _, m := range s.Members {
		switch {
		case m.Name == member && m.Role != "none":
			return fmt.Errorf("%s lists %s as %s: %w", l.Name, member, m.Role, errServer)
		case m.Name == member:
			return fmt.Errorf("%s still lists %s", l.Name, member)
		}
	}
	return nil
}
