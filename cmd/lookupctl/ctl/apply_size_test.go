package ctl

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
)

// One large topic must cost about as much as the same channels in many small ones. Comparing each of its
// channels with all the others takes many times as long.
func TestApplyIsLinearInChannels(t *testing.T) {
	const channels = 30_000
	fastest := func(topics int) time.Duration {
		registered, names := map[string][]string{}, []string{}
		for i := range channels {
			topic := fmt.Sprint("t", i%topics)
			registered[topic] = append(registered[topic], fmt.Sprintf("worker-%06d", i))
		}
		declared := topology.Topics{}
		for topic, all := range registered {
			names, declared[topic] = append(names, topic), all[:len(all)/2]
		}
		a := replicaOf(t, "n1:4151", "")
		a.set("GET /topics", okJSON(map[string]any{"topics": names, "channels": registered}))
		a.set("GET /nodes", okJSON(map[string]any{"producers": []any{
			map[string]any{"broadcast_address": "n1", "tcp_port": 4150, "http_port": 4151, "topics": names},
		}}))
		args, best := strings.Fields("apply --prune -f "+writeFile(t, declared.String())), time.Hour
		for range 3 {
			began := time.Now()
			r := lookupctl(t, a, args...)
			if !strings.Contains(r.stderr.String(), fmt.Sprint(channels/2, " not deleted")) {
				t.Fatalf("exit code %d, %s", r.code, &r.stderr)
			}
			best = min(best, time.Since(began))
		}
		return best
	}
	if many, one := fastest(100), fastest(1); one > 5*many {
		t.Errorf("%s for one topic, but %s for 100", one, many)
	}
}
