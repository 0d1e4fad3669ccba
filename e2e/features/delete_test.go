package features

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestDeleteFromNsqds retires a channel and then its topic on two nsqds, beside names that nearly match.
func TestDeleteFromNsqds(t *testing.T) {
	t.Parallel()
	r := harness.NewCluster(t, 1).Replicas[0]
	nsqds := []*harness.Nsqd{harness.StartNsqd(t, r.Lookupd), harness.StartNsqd(t, r.Lookupd)}
	// says repeats a command until it has the wanted result.
	says := func(command string, succeeds bool, want string) {
		t.Helper()
		harness.Eventually(t, harness.Timeout, func() error {
			out, err := r.TryLookupctl(t, strings.Fields(command)...)
			if out = fmt.Sprint(out, err); (err == nil) != succeeds || !strings.Contains(out, want) {
				return fmt.Errorf("%s: want %q in: %s", command, want, out)
			}
			return nil
		})
	}
	onEach := func(do func(*harness.Nsqd) error) {
		t.Helper()
		if err := errors.Join(do(nsqds[0]), do(nsqds[1])); err != nil {
			t.Fatal(err)
		}
	}
	r.Lookupctl(t, "channel", "create", "orders", "audit", "audit2", "billing")
	r.Lookupctl(t, "channel", "create", "orders2", "audit")
	onEach(func(n *harness.Nsqd) error {
		return errors.Join(n.Post("/mpub?topic=orders", "1\n2\n3"), n.Publish("orders2", "kept"))
	})
	harness.ConsumeInto(t, "orders", "billing", []string{r.HTTP}, new(harness.Inbox))
	says("channel delete orders audit --from-nsqds --dry-run", true, "and 2 nsqds, with 6 messages")
	says("channel delete orders billing --from-nsqds --dry-run", false, "consumers are connected")
	says("channel delete orders audit billing --from-nsqds", false, "consumers are connected")
	says("channel delete orders audit --dry-run", false, "pass --from-nsqds")
	onEach(func(n *harness.Nsqd) error { return n.HasChannels("orders", "audit", "audit2", "billing") })

	says("channel delete orders audit --skip-nsqds", true, "deleted")
	says("doctor --strict", false, "orders/audit is still on")
	says("channel delete orders audit --from-nsqds", true, "from 2 nsqds, with 6 messages")
	onEach(func(n *harness.Nsqd) error { return n.HasChannels("orders", "audit2", "billing") })

	says("topic delete orders2 --from-nsqds --dry-run", true, "and 2 nsqds, with 2 messages")
	says("topic delete orders2 --from-nsqds", true, "")
	onEach(func(n *harness.Nsqd) error {
		return errors.Join(n.HasNoTopic("orders2"), n.HasChannels("orders", "audit2", "billing"))
	})
}
