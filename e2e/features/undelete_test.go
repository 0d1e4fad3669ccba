package features

import (
	"errors"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const backlog = "published before the deletion"

// TestUndelete deletes a topic with a backlog in a cluster that is being upgraded. The nsqd knows only
// the replica that still runs the last release.
func TestUndelete(t *testing.T) {
	t.Parallel()
	c := harness.PrepareCluster(t, 3)
	current, old := c.Replicas[0], c.Replicas[2]
	old.Bin = harness.BuildLastRelease(t)
	c.StartAll(t, c.Replicas...)
	harness.Eventually(t, harness.ClusterTimeout, func() error { return c.HasFormat(harness.NewestFormat) })
	n := harness.StartNsqd(t, old.Lookupd)
	err := errors.Join(n.Post("/topic/create?topic=orders", ""),
		n.Post("/channel/create?topic=orders&channel=billing", ""),
		n.Publish("orders", backlog))
	if err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return current.HasChannel("orders", "billing") })
	current.Lookupctl(t, "channel", "create", "orders", "later")

	old.Lookupctl(t, "topic", "delete", "--skip-nsqds", "orders")
	// The history survives a restart, and the last release reads a snapshot that has the names.
	current.Stop(t, syscall.SIGTERM)
	current.Start(t)
	c.WaitConverged(t)
	backup := t.TempDir() + "/registry.snap"
	current.Lookupctl(t, "snapshot", "save", backup)
	old.Lookupctl(t, "snapshot", "restore", "--dry-run", backup)

	if out := current.Lookupctl(t, "topic", "undelete", "orders"); !strings.Contains(out, "+ channel later") {
		t.Errorf("undelete printed:\n%s", out)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("orders", n.TCP) })
	})
	inbox := harness.StartConsumer(t, current.Lookupd, "orders", "billing")
	harness.Eventually(t, harness.ClusterTimeout, func() error { return inbox.Includes(backlog) })
	c.WaitConverged(t)
}

// TestUndeleteAfterNsqadmin undoes a deletion that reached the nsqd too.
func TestUndeleteAfterNsqadmin(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	r := c.Replicas[0]
	n := harness.StartNsqdFor(t, c.TCPAddresses()...)
	admin := harness.StartNsqadmin(t, r.Lookupd, c.Replicas[1].Lookupd, c.Replicas[2].Lookupd)
	err := errors.Join(n.Publish("orders", backlog), n.Post("/channel/create?topic=orders&channel=billing", ""))
	if err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return r.HasChannel("orders", "billing") })

	if err := admin.Do(http.MethodDelete, "/api/topics/orders", "", nil); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return errors.Join(n.Publish("orders", "published since"), r.HasProducers("orders", n.TCP))
	})
	t.Log(r.Lookupctl(t, "topic", "undelete", "orders"))
	if err := n.HasChannels("orders", "billing"); err != nil {
		t.Error(err)
	}
}
