package e2e

import (
	"errors"
	"fmt"
	"net/url"
	"testing"
	"time"
)

// beforeGossip is a time in which gossip does not notice a death yet.
const beforeGossip = 4 * time.Second

// aliveAt returns nil when the replica shows that member as alive, or as dead.
func (r *replica) aliveAt(member string, alive bool) error {
	s, err := r.status()
	if err != nil {
		return err
	}
	for _, m := range s.Members {
		if m.Name == member && m.Alive != alive {
			return fmt.Errorf("%s shows %s as alive: %v", r.name, member, m.Alive)
		}
	}
	return nil
}

// TestAliveAgrees holds that all replicas show a dead replica before gossip notices, and that it can be removed at
// once. A replica that is only paused cannot be removed.
func TestAliveAgrees(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4, "-dead-after", "1h") // or the leader would remove it first
	paused := c.follower(t)
	paused.pause(t) // the process stops a moment later
	for _, r := range c.up() {
		eventually(t, beforeGossip, func() error { return r.aliveAt(paused.name, false) })
	}
	if err := c.up()[0].post("/cluster/remove?name=" + url.QueryEscape(paused.name)); err == nil {
		t.Error("a replica was removed that is only paused")
	}
	paused.resume(t)

	killed := c.follower(t)
	killed.Kill()
	began := time.Now()
	for _, r := range c.up() { // a busy machine may need more than one request
		eventually(t, beforeGossip, func() error { return r.aliveAt(killed.name, false) })
	}
	eventually(t, beforeGossip, func() error {
		return c.up()[0].post("/cluster/remove?name=" + url.QueryEscape(killed.name))
	})
	if took := time.Since(began); took > beforeGossip {
		t.Logf("this took %s: gossip may have noticed", took)
	}
	out := make(map[string]bool) // replicas that have shown it as removed
	eventually(t, clusterPatience, func() error {
		return c.everywhere(func(l *lookupd) error {
			err := hasNo(l, killed.name)
			if out[l.name] && errors.Is(err, errServer) {
				t.Errorf("it was taken in again: %v", err)
			}
			out[l.name] = out[l.name] || err == nil
			return err
		})
	})
}

// errServer means that a replica is part of the cluster.
var errServer = errors.New("part of the cluster")

// hasNo returns nil when the replica does not list that member.
func hasNo(l *lookupd, member string) error {
	var s status
	if err := l.get("/cluster/status", &s); err != nil {
		return err
	}
	for _, m := range s.Members {
		switch {
		case m.Name == member && m.Role != "none":
			return fmt.Errorf("%s lists %s as %s: %w", l.name, member, m.Role, errServer)
		case m.Name == member:
			return fmt.Errorf("%s still lists %s", l.name, member)
		}
	}
	return nil
}
