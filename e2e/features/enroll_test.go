package features

import (
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestEnrollTestsTheBroadcastAddress gives an nsqd a proxy's address and a dead one, so that its
// sessions do not show which addresses work. The replica listens on 127.0.0.1 only.
func TestEnrollTestsTheBroadcastAddress(t *testing.T) {
	t.Parallel()
	for broadcast, works := range map[string]bool{"127.0.0.1": true, "::1": false} {
		t.Run(broadcast, func(t *testing.T) {
			c := harness.PrepareCluster(t, 1)
			r := c.Replicas[0]
			r.Args = append(r.Args, "-broadcast-address", broadcast)
			r.Launch(t)
			c.WaitForLeader(t)
			proxy := harness.StartProxy(t, r.TCP)
			n := harness.LaunchNsqd(t, harness.Program("nsqd"), proxy, harness.FreeAddress(t))
			harness.Eventually(t, harness.Timeout, func() error { return n.Post("/topic/create?topic=t", "") })
			harness.Eventually(t, harness.Timeout, func() error { return r.HasProducers("t", n.TCP) })
			args := []string{"enroll", "--all", "--replace"}
			if !works {
				args = append(args, "--timeout=5s")
			}
			for range 2 { // The second run finds the replica's address in the list already.
				if out, err := r.TryLookupctl(t, args...); (err == nil) != works {
					t.Errorf("%v\n%s", err, out)
				}
			}
			var list []string
			if err := n.Get("/config/nsqlookupd_tcp_addresses", &list); err != nil ||
				slices.Contains(list, proxy) == works || slices.Equal(list, []string{r.TCP}) != works {
				t.Errorf("the nsqd lists %q; %v", list, err)
			}
			ends := r.Lookupctl(t, "-o", "json", "history", "--kind", "nsqd_disconnected")
			if strings.Contains(ends, `"unlisted":true`) {
				t.Errorf("the nsqd was unlisted:\n%s", ends)
			}
		})
	}
}
