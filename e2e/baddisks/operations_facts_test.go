package baddisks

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestOperationsFacts compares the defaults of flags on two pages with the code.
func TestOperationsFacts(t *testing.T) {
	page, defaults := harness.ReadFile(t, "../../docs/operations.md")+harness.ReadFile(t, "../../docs/emergencies.md"),
		harness.ReadFile(t, "../../docs/raftlookupd.example.toml")
	rows := regexp.MustCompile("(?m)^\\| `-([a-z-]+)` \\| ([^ |]+) \\|").FindAllStringSubmatch(page, -1)
	if len(rows) < 5 {
		t.Errorf("flags with a default: %v", rows)
	}
	for _, row := range rows {
		key := strings.ReplaceAll(row[1], "-", "_")
		found := regexp.MustCompile(`(?m)^# ` + key + ` = "?([^"\n]+)"?$`).FindStringSubmatch(defaults)
		if found == nil || !sameValue(found[1], row[2]) {
			t.Errorf("-%s: the page has %s as the default, the example file %q", row[1], row[2], found)
		}
	}
}

// sameValue accepts 1m for 60s.
func sameValue(a, b string) bool {
	x, errX := time.ParseDuration(a)
	y, errY := time.ParseDuration(b)
	return a == b || errX == nil && errY == nil && x == y
}
