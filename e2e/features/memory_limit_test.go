package features

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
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

// startInGroup starts a replica in a cgroup, with the given environment variables.
func startInGroup(t *testing.T, l *harness.Lookupd, group string, env ...string) {
	t.Helper()
	l.Process = harness.StartProcessEnv(t, env, l.Name, "/bin/sh",
		append([]string{"-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group, l.Bin}, l.Args...)...)
}

// TestFullRegistrySurvivesARestart floods a replica in a small cgroup with topics. The replica must
// reject them before it runs out of memory. After a crash it must still list everything, and accept a
// deletion.
func TestFullRegistrySurvivesARestart(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	group := limitedGroup(t, 48<<20)
	l := harness.NewRaftlookupd(t)
	startInGroup(t, l, group)
	harness.Eventually(t, harness.Timeout, l.Serving)
	harness.MustConnect(t, l, "healthy", "orders billing")
	faulty := harness.MustConnect(t, l, "faulty")
	for n := 0; ; n++ {
		response, err := faulty.Command(fmt.Sprintf("REGISTER %064d %064d", n, n))
		if err != nil {
			t.Fatalf("after %d topics: %v", n, err)
		}
		if strings.HasPrefix(response, "E_LIMIT") && strings.Contains(response, "memory limit of 48 MiB") {
			break
		}
	}
	if err := l.Post("/topic/delete?topic=none"); err != nil { // Commit what is pending.
		t.Fatal(err)
	}
	l.Kill()
	startInGroup(t, l, group)
	harness.Eventually(t, harness.Timeout, l.Serving)
	harness.MustConnect(t, l, "healthy", "orders billing")
	err := errors.Join(l.HasProducers("orders", "healthy:4150"), l.Get("/topics", nil), l.Get("/debug", nil),
		l.Post(fmt.Sprintf("/topic/delete?topic=%064d", 0)))
	if err != nil {
		t.Error(err)
	}
}

// TestHeapFollowsTheControlGroup checks that a replica derives Go's memory limit from its cgroup,
// as in a container, unless GOMEMLIMIT is set.
func TestHeapFollowsTheControlGroup(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	group := limitedGroup(t, 200<<20)
	for variable, want := range map[string]string{"NOTHING=": "1.7825792e+08", "GOMEMLIMIT=100MiB": "1.048576e+08"} {
		l := harness.NewRaftlookupd(t)
		startInGroup(t, l, group, variable)
		if limit := runtimeMetric(t, l, "go_gc_gomemlimit_bytes"); limit != want {
			t.Errorf("%s: Go's memory limit is %s, want %s", variable, limit, want)
		}
	}
}

// TestExplicitGOGCIsKept checks that a replica does not pace the collector itself if GOGC is set.
func TestExplicitGOGCIsKept(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	const want = "77" // The replica itself chooses only multiples of five.
	l := harness.NewRaftlookupd(t)
	l.Process = harness.StartProcessEnv(t, []string{"GOGC=" + want}, l.Name, l.Bin, l.Args...)
	if got := runtimeMetric(t, l, "go_gc_gogc_percent"); got != want {
		t.Errorf("GOGC is %s, want %s", got, want)
	}
}

// runtimeMetric waits until a replica is serving, and returns the value of a metric without labels.
func runtimeMetric(t *testing.T, l *harness.Lookupd, name string) string {
	t.Helper()
	harness.Eventually(t, harness.Timeout, l.Serving)
	metrics, err := harness.Request(l.Client, "GET", "http://"+l.HTTP+"/metrics", "")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(metrics.Body), "\n"+name+" ")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}
