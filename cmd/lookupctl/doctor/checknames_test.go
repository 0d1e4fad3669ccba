package doctor

import (
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Scripts select findings by these values.
func TestCheckIsDerivedFromKind(t *testing.T) {
	for _, c := range []struct {
		kind, check string
		cause       api.Cause
	}{
		{kind: "replica_down", check: "members"},
		{kind: "no_leader", check: "members"},
		{kind: "from_a_later_release", check: "members"},
		{kind: "number_of_voters", check: "voters"},
		{kind: "different_versions", check: "versions"},
		{kind: "wrong_address", check: "advertised addresses"},
		{kind: "certificate", cause: api.CauseClusterExpiry, check: "certificates between replicas"},
		{kind: "certificate", cause: api.CauseClientExpiry, check: "HTTP, clocks and certificates"},
		{kind: "wrong_clock", check: "HTTP, clocks and certificates"},
		{kind: "registry_differs", check: "registry"},
		{kind: "nsqd_without_channels", check: "registry"},
		{kind: "nsqd_address", check: "nsqds"},
		{kind: "names on this machine", check: "names"},
	} {
		cluster := reachable()
		cluster.Status.Findings = []api.Finding{{Severity: api.Warning, Kind: c.kind, Cause: c.cause}}
		r := cluster.Examine(t.Context(), time.Minute)
		if f := r.Findings[0]; f.Check != c.check || f.Kind != c.kind || !slices.Contains(r.Checks, c.check) {
			t.Errorf("%+v in %q, want the check %q", f, r.Checks, c.check)
		}
	}
}
