package compat

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestClusterNsqds runs real nsqds that connect to one replica, to all of them, or through a proxy.
func TestClusterNsqds(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	proxy := harness.StartProxy(t, c.TCPAddresses()...)
	nsqds := []*harness.Nsqd{
		harness.StartNsqdFor(t, c.TCPAddresses()...),
		harness.StartNsqdFor(t, c.TCPAddresses()[1]),
		harness.StartNsqdFor(t, proxy),
		harness.StartNsqdFor(t, proxy, proxy, proxy),
	}
	var all []string
	for _, n := range nsqds {
		if err := n.Post("/topic/create?topic=seen", ""); err != nil {
			t.Fatal(err)
		}
		if err := n.Post("/channel/create?topic=seen&channel=c", ""); err != nil {
			t.Fatal(err)
		}
		all = append(all, n.TCP)
	}
	listed := func(want []string) func() error {
		return func() error {
			return c.CheckAll(func(l *harness.Lookupd) error {
				return errors.Join(l.HasProducers("seen", want...), l.HasNodes(want...))
			})
		}
	}
	harness.Eventually(t, harness.Timeout, listed(all))
	c.WaitConverged(t)
	if err := listed(all)(); err != nil {
		t.Error(err)
	}
	for i, n := range nsqds {
		if code := n.Stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("exit code of nsqd %d", code)
		}
		harness.Eventually(t, goneWithin, listed(all[i+1:]))
	}
	c.WaitConverged(t)
}

// goneWithin is how soon after an nsqd exits every replica must have removed it. It is well below
// the cluster's 10 s grace period, which must not apply to an nsqd that disconnects.
const goneWithin = 5 * time.Second
