package measure

import (
	"maps"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// A finding has a sample for each replica that it concerns. Two replicas may briefly share a name.
func TestFindingsAsAMetric(t *testing.T) {
	of := func(severity api.Severity, kind string, where ...string) api.Finding {
		return api.Finding{Severity: severity, Kind: kind, Where: where}
	}
	found := []api.Finding{of(api.Problem, diag.SlowDisk, "r2"), of(api.Warning, diag.SlowDisk, "r2"),
		of(api.Warning, diag.ShortTimeout, "r1", "r3")}
	got := map[string]float64{}
	showFindings("r1", found, func(value float64, labels ...string) {
		key := labels[0] + " " + labels[1]
		if _, twice := got[key]; twice {
			t.Errorf("two values of %s", key)
		}
		got[key] = value
	})
	want := map[string]float64{"slow_disk r2": 2, "short_raft_timeout r3": 1}
	for _, kind := range diag.Kinds() { // Every kind has a sample even without a finding.
		want[kind+" r1"] = 0
	}
	want["short_raft_timeout r1"] = 1
	if !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
