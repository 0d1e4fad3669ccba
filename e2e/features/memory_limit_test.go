package features

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// limitedGroup creates a cgroup with a memory limit and returns its directory. It skips the test if
// that is not possible.
func limitedGroup(t *testing.T, bytes int) string {
	t.Helper()
	var all error
	for folder, file := range map[string]string{
		"/sys/fs/cgroup/memory": "memory.limit_in_bytes",
		"/sys/fs/cgroup":        "memory.max",
	} {
		group, err := os.MkdirTemp(folder, "raftlookupd-e2e-")
		if err != nil {
			all = errors.Join(all, err)
			continue
		}
		t.Cleanup(func() { _ = os.Remove(group) }) // runs after the process has been killed
		limit, err := os.OpenFile(filepath.Join(group, file), os.O_WRONLY, 0)
		if err == nil {
			_, err = fmt.Fprint(limit, bytes)
			if err = errors.Join(err, limit.Close()); err == nil {
				return group
			}
		}
		all = errors.Join(all, err)
	}
	t.Skip(all)
	return ""
}

// TestHeapFollowsTheControlGroup checks that a replica derives Go's memory limit from its cgroup,
// as in a container, unless GOMEMLIMIT is set.
func TestHeapFollowsTheControlGroup(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	group := limitedGroup(t, 200<<20)
	for variable, want := range map[string]string{"NOTHING=": "1.7825792e+08", "GOMEMLIMIT=100MiB": "1.048576e+08"} {
		l := harness.NewRaftlookupd(t)
		l.Process = harness.StartProcessEnv(t, []string{variable}, l.Name, "/bin/sh",
			append([]string{"-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group, l.Bin}, l.Args...)...)
		harness.Eventually(t, harness.Timeout, l.Serving)
		metrics, err := l.Client.Get("http://" + l.HTTP + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(metrics.Body)
		_ = metrics.Body.Close()
		_, limit, _ := strings.Cut(string(text), "\ngo_gc_gomemlimit_bytes ")
		if limit, _, _ = strings.Cut(limit, "\n"); err != nil || limit != want {
			t.Errorf("%s: Go's memory limit is %s, want %s, %v", variable, limit, want, err)
		}
	}
}

// TestNoBallastUnderASmallLimit checks the live heap of an empty replica, which includes the ballast.
func TestNoBallastUnderASmallLimit(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	const ballast = 16 << 20
	for limit, want := range map[string]bool{"32MiB": false, "512MiB": true} {
		l := harness.NewRaftlookupd(t)
		l.Process = harness.StartProcessEnv(t, []string{"GOMEMLIMIT=" + limit}, l.Name, l.Bin, l.Args...)
		harness.Eventually(t, harness.Timeout, l.Serving)
		profile, err := harness.Request(l.Client, "GET", "http://"+l.HTTP+"/debug/pprof/heap?gc=1&debug=1", "")
		if err != nil {
			t.Fatal(err)
		}
		var heap int
		_, stats, _ := strings.Cut(string(profile.Body), "# HeapAlloc = ")
		if _, err := fmt.Sscan(stats, &heap); err != nil || (heap > ballast) != want {
			t.Errorf("GOMEMLIMIT=%s: the heap has %d bytes (%v), want ballast: %t", limit, heap, err, want)
		}
	}
}
