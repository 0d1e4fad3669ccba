package restarts

import (
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestClusterWaitsToForm starts three replicas one at a time. Until the last one is up, the first
// must log what it is waiting for and must not serve.
func TestClusterWaitsToForm(t *testing.T) {
	t.Parallel()
	c := harness.PrepareCluster(t, 3)
	first := c.Replicas[0]
	first.Launch(t)
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(first.Get("/ping", nil), first.HasLogged("1 of 3 replicas found"))
	})
	check := func() error {
		return errors.Join(first.Unavailable("/readyz", ""), first.Unavailable("/lookup?topic=t", "NOT_READY"))
	}
	harness.Throughout(t, time.Second, check)
	c.Replicas[1].Launch(t)
	harness.Eventually(t, harness.Timeout, func() error { return first.HasLogged("2 of 3 replicas found") })
	harness.Throughout(t, time.Second, check)
	c.Replicas[2].Launch(t)
	c.WaitConverged(t)
}

// isVoter checks that every running replica lists the named one as a voter or as the leader.
func isVoter(c *harness.Cluster, name string) error {
	if err := c.HasRole(name, harness.VoterRole); err == nil {
		return nil
	}
	return c.HasRole(name, harness.LeaderRole)
}
