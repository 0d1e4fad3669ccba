package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// TestRestoreAfterAccidentalDelete deletes a topic that real nsqds have, each connected to a
// different replica. A restore through the third replica lists them again.
func TestRestoreAfterAccidentalDelete(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for _, address := range c.tcp()[:2] {
		if err := startNsqdFor(t, address).publish("orders", "m"); err != nil {
			t.Fatal(err)
		}
	}
	lists := func(want int) func() error {
		return func() error {
			return c.everywhere(func(l *lookupd) error {
				a, err := l.lookup("orders")
				if err == nil && len(a.Producers) != want {
					err = fmt.Errorf("%d producers, want %d", len(a.Producers), want)
				}
				return err
			})
		}
	}
	eventually(t, clusterPatience, lists(2))
	r, backup := c.replicas[2], filepath.Join(t.TempDir(), "registry.snap")
	r.lookupctl(t, "snapshot", "save", backup)
	r.lookupctl(t, "topic", "delete", "orders")
	r.lookupctl(t, "topic", "create", "odrers")

	if out := r.lookupctl(t, "snapshot", "restore", "--dry-run", backup); !strings.HasPrefix(out, "- topic odrers\n") {
		t.Errorf("the dry run printed:\n%s", out)
	}
	if topics, err := r.topics(); err != nil || !sameSet(topics, []string{"odrers"}) {
		t.Errorf("topics after the dry run: %v, %v", topics, err)
	}
	if out := r.lookupctl(t, "snapshot", "restore", backup); !strings.HasPrefix(out, "- topic odrers\n") {
		t.Errorf("the restore printed:\n%s", out)
	}
	eventually(t, clusterPatience, lists(2))
	c.agree(t)
}
