package startfiles

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func TestCheckExpiry(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2026, 2, 28, 12, 0, 0, 0, time.UTC)
	if found := CheckExpiry(now, certs.Validity{Until: now.Add(365 * day), IgnoredCA: "old"}, "c"); len(found) != 1 ||
		found[0].Severity != "warning" {
		t.Errorf("with an ignored CA: %+v", found)
	}
	if found := CheckExpiry(now, certs.Validity{From: now, Until: now.Add(365 * day)}, "c"); found != nil {
		t.Errorf("a new certificate: %+v", found)
	}
	for _, ca := range []string{"", "old"} {
		f := CheckExpiry(now, certs.Validity{Until: now, ExpiringCA: ca}, "c")[0]
		if f.Severity != api.Problem || strings.HasPrefix(f.Do, findings.RenewCA) != (ca != "") {
			t.Errorf("CA %q: %+v", ca, f)
		}
	}
}
