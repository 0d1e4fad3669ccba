package harness

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// NewFleet prepares n replicas with the given flags in a network lab of their own, without starting
// them. NewFleet marks the test as parallel, and skips the test if network namespaces are
// unavailable.
func NewFleet(t *testing.T, n int, args ...string) *fleet.Fleet {
	t.Helper()
	t.Parallel()
	if testing.Short() {
		t.Skip("takes up to a minute")
	}
	SkipForNsqlookupd(t)
	Needs(t, netlab.Check())
	name := strings.ToLower(strings.NewReplacer("Test", "", "/", "-").Replace(t.Name()))
	dir := filepath.Join(Programs.Dir, name)
	if keep := os.Getenv("E2E_KEEP"); keep != "" {
		dir = filepath.Join(keep, name)
	}
	lab, err := netlab.New(name, dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := lab.Close(); err != nil {
			t.Error(err)
		}
	})
	f, err := fleet.New(lab, Programs.Programs, n, args...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeFleet(t, f) })
	return f
}

// closeFleet stops the fleet and fails the test if a replica has logged a forbidden line. If the
// test has failed, closeFleet also prints the end of each log.
func closeFleet(t *testing.T, f *fleet.Fleet) {
	f.Close()
	for _, r := range f.Replicas {
		if r.Process == nil {
			continue
		}
		log := r.Process.Tail(100000)
		for _, line := range logscan.Find(log) {
			at := strings.Index(log, line)
			t.Errorf("%s wrote %s", r.Name(), log[at:min(at+4000, len(log))])
		}
		if t.Failed() {
			t.Logf("%s:\n%s", r.Name(), withoutRequests(log, 15))
		}
	}
}

// withoutRequests returns the last lines of a log, omitting the many HTTP requests that tests make.
func withoutRequests(log string, lines int) string {
	all := slices.DeleteFunc(strings.Split(log, "\n"), func(line string) bool {
		return strings.Contains(line, " GET /") || strings.Contains(line, " POST /")
	})
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
