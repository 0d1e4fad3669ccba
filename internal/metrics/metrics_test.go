package metrics

import (
	"testing"

	armon "github.com/armon/go-metrics"
	hashicorp "github.com/hashicorp/go-metrics"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// gathered returns the counters and the sums of histograms by their names.
func gathered(t *testing.T, r *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]float64)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			all[f.GetName()] += m.GetCounter().GetValue() + m.GetHistogram().GetSampleSum()
		}
	}
	return all
}

// Measurements from both go-metrics packages must be captured.
func TestLibrariesMeasureIntoTheRegistry(t *testing.T) {
	r := prometheus.NewRegistry()
	if err := CaptureLibraries(r); err != nil {
		t.Fatal(err)
	}
	before := len(gathered(t, r))
	armon.AddSample([]string{"raft", "leader", "lastContact"}, 500)
	hashicorp.AddSampleWithLabels([]string{"raft", "leader", "lastContact"}, 1000,
		[]hashicorp.Label{{Name: "peer", Value: "r2"}})
	hashicorp.IncrCounter([]string{"memberlist", "msg", "suspect"}, 2)
	armon.IncrCounter([]string{"raft", "unknown"}, 1)
	armon.IncrCounter([]string{"raft", "replication", "appendEntries", "rpc", "r2"}, 1)
	armon.SetGauge([]string{"raft", "peers"}, 1)
	all := gathered(t, r)
	if all["raft_leader_last_contact_seconds"] != 1.5 || all["memberlist_suspect_messages_total"] != 2 ||
		len(all) != before {
		t.Errorf("%v; %d metrics, before %d", all, len(all), before)
	}
}

func TestEventsAreShownFromTheStart(t *testing.T) {
	var events counters.Set
	r := NewRegistry("0.2.0", &events)
	if _, there := gathered(t, r)[counters.Limits.Name]; !there {
		t.Error("a counter is missing before its first event")
	}
	events.Add(counters.Limits, "tcp", "max-topics")
	events.Add(counters.Handshakes, "http", "version") // not among the known values
	if all := gathered(t, r); all[counters.Limits.Name] != 1 || all[counters.Handshakes.Name] != 1 {
		t.Errorf("counted %v", all)
	}
}
