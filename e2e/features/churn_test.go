package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// churnTimes let ephemeral names and orphans expire within a round.
var churnTimes = []string{"-replica-grace", "3s", "-isolation-timeout", "2s"}

// On a busy machine, some nsqds end as orphans and expire, instead of disconnecting. The history keeps
// such records separately, so they fill up at a rate that depends on the machine's load.
const (
	// maxOffline counts both kinds of record, and the last nsqd of the durable topic.
	maxOffline = 2*history.Kept + 1
	// expiryBytes is the room for one expired nsqd's records in a snapshot.
	expiryBytes = 160
)

// TestChurnStaysFlat replaces nsqds, ephemeral names and replicas in rounds, and never reuses a name
// or an address. After each round, every replica must return to the footprint of the first round.
func TestChurnStaysFlat(t *testing.T) {
	t.Parallel()
	long := os.Getenv("E2E_LONG") == "1"
	rounds, nsqds := 2, 20
	if long {
		rounds, nsqds = 24, 600
	}
	c := harness.NewCluster(t, 3, churnTimes...)
	var first footprint
	for round := range rounds {
		churnNsqds(t, c, round, nsqds)
		replaceReplica(t, c, round)
		var now footprint
		harness.Eventually(t, 2*harness.ClusterTimeout, func() error {
			return c.CheckAll(func(l *harness.Lookupd) (err error) {
				if now, err = footprintOf(l); err != nil {
					return err
				}
				return now.checkIdle()
			})
		})
		c.WaitConverged(t)
		t.Logf("round %d: %s", round, now)
		// The history fills up during the first two long rounds, and the snapshot grows with it.
		if round == 0 || (long && round == 1) {
			first = now
		}
		if now.series > first.series+10 || now.statusBytes > first.statusBytes+4096 || now.offline > maxOffline {
			t.Errorf("round %d: %s; at first: %s", round, now, first)
		}
		// The history varies in its mix of kinds and the width of its indexes, and a replaced replica
		// leaves a record. Leaking one name per nsqd would exceed the margin before the last round.
		expired := max(0, now.offline-first.offline)
		if long && now.snapshotBytes > first.snapshotBytes*11/10+expired*expiryBytes {
			t.Errorf("round %d: the snapshot grew from %d to %d bytes", round, first.snapshotBytes, now.snapshotBytes)
		}
	}
	// Gossip lists a dead replica for a minute.
	if long {
		harness.Eventually(t, 3*time.Minute, func() error { return c.CheckAll(hasNoDeadMembers) })
	}
}

// churnNsqds connects n new nsqds with their own ephemeral names. They disconnect without UNREGISTER.
func churnNsqds(t *testing.T, c *harness.Cluster, round, n int) {
	t.Helper()
	for i := range n {
		id := fmt.Sprintf("%03d-%04d", round, i)
		harness.Eventually(t, harness.ClusterTimeout, func() error {
			nsqd, err := harness.Connect(c.Replicas[i%len(c.Replicas)].Lookupd, "nsqd-"+id,
				"orders billing",
				"orders tail-"+id+"#ephemeral",
				"replies-"+id+"#ephemeral worker#ephemeral")
			if err != nil {
				return err
			}
			return nsqd.Close()
		})
	}
}

// replaceReplica adds a replica with a new name and retires the oldest one: with kill -9 in even
// rounds, and with `lookupctl leave` in odd ones.
func replaceReplica(t *testing.T, c *harness.Cluster, round int) {
	t.Helper()
	args := append([]string{"-bootstrap-expect", "0", "-join", c.JoinList()}, churnTimes...)
	next := harness.NewReplica(t, fmt.Sprintf("n%03d", round), args...)
	next.Start(t)
	old := c.Replicas[0]
	c.Replicas = append(c.Replicas, next)
	(&harness.Deployment{Cluster: c}).WaitForVoters(t, 4)
	if round%2 == 1 {
		harness.Eventually(t, harness.ClusterTimeout, func() error {
			_, err := old.TryLookupctl(t, "leave")
			return err
		})
	}
	old.Kill()
	c.Replicas = c.Replicas[1:]
}

// footprint measures how much state a replica retains.
type footprint struct {
	members       int
	series        int
	offline       int // nsqds that the status lists as offline
	statusBytes   int // without that list
	snapshotBytes int
	metrics       map[string]float64
}

func (f footprint) String() string {
	return fmt.Sprintf("%d series, %d offline nsqds, status %d B, snapshot %d B, %.0f goroutines, heap %.0f MiB",
		f.series, f.offline, f.statusBytes, f.snapshotBytes,
		f.metrics["go_goroutines"], f.metrics["go_memstats_heap_inuse_bytes"]/(1<<20))
}

// checkIdle returns an error unless only the three replicas and the durable names remain.
func (f footprint) checkIdle() error {
	if f.members != 3 {
		return fmt.Errorf("%d members, want 3", f.members)
	}
	idle := map[string]float64{"topics": 1, "channels": 1, "producers": 0, "sessions": 0, "orphans": 0}
	for name, want := range idle {
		if got, ok := f.metrics["raftlookupd_registry_"+name]; !ok || got != want {
			return fmt.Errorf("%v %s, want %v", got, name, want)
		}
	}
	return nil
}

func footprintOf(l *harness.Lookupd) (footprint, error) {
	bodies := make(map[string]string)
	for _, path := range []string{"/cluster/status", "/cluster/snapshot", "/metrics"} {
		a, err := harness.Request(l.Client, http.MethodGet, "http://"+l.HTTP+path, "")
		if err != nil {
			return footprint{}, err
		}
		if a.Status != http.StatusOK {
			return footprint{}, fmt.Errorf("GET %s: %d", path, a.Status)
		}
		bodies[path] = string(a.Body)
	}
	var s struct {
		Members  []harness.Member
		Findings []struct{ Offline []json.RawMessage }
	}
	if err := json.Unmarshal([]byte(bodies["/cluster/status"]), &s); err != nil {
		return footprint{}, err
	}
	f := footprint{
		members:       len(s.Members),
		statusBytes:   len(bodies["/cluster/status"]),
		snapshotBytes: len(bodies["/cluster/snapshot"]),
		metrics:       make(map[string]float64),
	}
	for _, finding := range s.Findings {
		for _, nsqd := range finding.Offline {
			f.offline++
			f.statusBytes -= len(nsqd) + len(",")
		}
	}
	for line := range strings.Lines(bodies["/metrics"]) {
		series, value, found := strings.CutLast(line, " ")
		if line[0] == '#' || !found {
			continue
		}
		f.metrics[series], _ = strconv.ParseFloat(strings.TrimSpace(value), 64)
		// A route's series appear at its first request, and their number is fixed.
		if !strings.Contains(line, `route="`) {
			f.series++
		}
	}
	return f, nil
}

func hasNoDeadMembers(l *harness.Lookupd) error {
	f, err := footprintOf(l)
	for _, state := range []string{"dead", "left"} {
		if n, ok := f.metrics[`raftlookupd_gossip_members{state="`+state+`"}`]; err == nil && (!ok || n > 0) {
			err = fmt.Errorf("gossip lists %v %s replicas", n, state)
		}
	}
	return err
}
