package features

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestRestoreAfterAccidentalDelete deletes a topic that two real nsqds have, each connected to a
// different replica. A restore through the third replica must list them again.
func TestRestoreAfterAccidentalDelete(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	for _, address := range c.TCPAddresses()[:2] {
		if err := harness.StartNsqdFor(t, address).Publish("orders", "m"); err != nil {
			t.Fatal(err)
		}
	}
	lists := func(want int) func() error {
		return func() error {
			return c.CheckAll(func(l *harness.Lookupd) error {
				a, err := l.Lookup("orders")
				if err == nil && len(a.Producers) != want {
					err = fmt.Errorf("%d producers, want %d", len(a.Producers), want)
				}
				return err
			})
		}
	}
	harness.Eventually(t, harness.ClusterTimeout, lists(2))
	r, backup := c.Replicas[2], filepath.Join(t.TempDir(), "registry.snap")
	r.Lookupctl(t, "snapshot", "save", backup)
	r.Lookupctl(t, "topic", "delete", "--skip-nsqds", "orders")
	r.Lookupctl(t, "topic", "create", "odrers")

	const planned = "+ topic orders\n- topic odrers\n"
	out := r.Lookupctl(t, "snapshot", "restore", "--prune", "--dry-run", backup)
	if !strings.HasPrefix(out, planned) {
		t.Errorf("the dry run printed:\n%s", out)
	}
	if topics, err := r.Topics(); err != nil || !harness.SameSet(topics, []string{"odrers"}) {
		t.Errorf("topics after the dry run: %v, %v", topics, err)
	}
	out = r.Lookupctl(t, "snapshot", "restore", "--prune", backup)
	if !strings.HasPrefix(out, "- topic odrers\n") {
		t.Errorf("the restore printed:\n%s", out)
	}
	harness.Eventually(t, harness.ClusterTimeout, lists(2))
	c.WaitConverged(t)
}
