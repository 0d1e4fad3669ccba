package restarts

import (
	"errors"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// beforeGossip is shorter than the time that gossip needs to declare a member dead.
const beforeGossip = 4 * time.Second

// aliveAt returns an error if r lists member with a liveness other than alive.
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

// TestDeadReplicaIsShownEverywhere checks that all replicas report a killed replica as dead before
// gossip does, and that it can be removed immediately. A replica that is merely paused cannot be
// removed.
func TestDeadReplicaIsShownEverywhere(t *testing.T) {
	t.Parallel()
	// -dead-after keeps the leader from removing the replica automatically.
	c := harness.NewCluster(t, 4, "-dead-after", "1h")
	paused := c.Follower(t)
	paused.Pause(t) // takes effect asynchronously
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
	// A busy machine may need more than one request.
	for _, r := range c.Running() {
		harness.Eventually(t, beforeGossip, func() error { return aliveAt(r, killed.Name, false) })
	}
	harness.Eventually(t, beforeGossip, func() error {
		return c.Running()[0].Post("/cluster/remove?name=" + url.QueryEscape(killed.Name))
	})
	if took := time.Since(began); took > beforeGossip {
		t.Logf("this took %s: gossip may have noticed", took)
	}
	// out records the replicas that have reported the removal.
	out := make(map[string]bool)
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error {
			err := hasNoMember(l, killed.Name)
			if out[l.Name] && errors.Is(err, errStillServer) {
				t.Errorf("the removed replica was readmitted: %v", err)
			}
			out[l.Name] = out[l.Name] || err == nil
			return err
		})
	})
}

// errStillServer means that a replica is still in the Raft configuration.
var errStillServer = errors.New("still in the Raft configuration")

// hasNoMember returns an error if l lists member.
func hasNoMember(l *harness.Lookupd, member string) error {
	var s harness.Status
	if err := l.Get("/cluster/status", &s); err != nil {
		return err
	}
	for _, m := range s.Members {
		switch {
		case m.Name == member && m.Role != "none":
			return fmt.Errorf("%s lists %s as %s: %w", l.Name, member, m.Role, errStillServer)
		case m.Name == member:
			return fmt.Errorf("%s still lists %s", l.Name, member)
		}
	}
	return nil
}
