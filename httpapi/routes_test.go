package httpapi

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRouteTable(t *testing.T) {
	seen := make(map[string]bool)
	for _, e := range table() {
		name := e.Method + " " + e.Path
		if seen[name] {
			t.Errorf("duplicate route %s", name)
		}
		seen[name] = true
		if !slices.Contains([]Kind{Read, Write, Admin, Debug}, e.Kind) {
			t.Errorf("%s has no kind", name)
		}
		if (e.respond == nil) == (e.raw == nil) {
			t.Errorf("%s needs one handler", name)
		}
		if e.Method == "GET" && (e.Kind == Write || e.Kind == Admin && e.Path != snapshotPath) {
			t.Errorf("%s %s, with GET", name, e.Kind)
		}
	}
	if got := Routes(); len(got) != len(seen) {
		t.Errorf("Routes has %d of %d", len(got), len(seen))
	}
	for method, paths := range nsqlookupdRoutes {
		for _, path := range paths {
			if !seen[method+" "+path] {
				t.Errorf("nsqlookupd's %s %s is missing", method, path)
			}
		}
	}
}

func TestProfiles(t *testing.T) {
	s := start(t, Config{Replica: newFakeReplica(t)})
	expectProfile(t, s, "/debug/pprof", "goroutine")
	expectProfile(t, s, "/debug/pprof/cmdline", filepath.Base(os.Args[0]))
	expectProfile(t, s, "/debug/pprof/symbol?0x0", "num_symbols: 1")
	expectProfile(t, s, "/debug/pprof/goroutine?debug=1", "goroutine profile:")
	expectProfile(t, s, "/debug/pprof/block?debug=1", "contention")
	expectProfile(t, s, "/debug/pprof/threadcreate?debug=1", "threadcreate profile:")
	expectProfile(t, s, "/debug/pprof/heap?debug=1", "heap profile:")
	if got := exchange(t, s.addr, "POST /debug/pprof/symbol", "3\r\n0x1\r\n0\r\n\r\n"); !strings.Contains(got,
		"num_symbols: 1") {
		t.Errorf("symbol: %q", got)
	}
}

// A profile may run for longer than the WriteTimeout. That timeout is also the time that a busy machine
// has to send the profile.
func TestLongProfiles(t *testing.T) {
	t.Parallel()
	expect := func(t *testing.T, path string) {
		const gzip = "\x1f\x8b"
		expectProfile(t, start(t, Config{Replica: newFakeReplica(t), WriteTimeout: 5 * time.Second}), path, gzip)
	}
	inVirtualTime(t, func(t *testing.T) { expect(t, "/debug/pprof/goroutine?seconds=6") })
	expect(t, "/debug/pprof/profile?seconds=6") // The CPU profiler needs real time.
}

func expectProfile(t *testing.T, s *running, path, want string) {
	t.Helper()
	got := exchange(t, s.addr, "GET "+path, "")
	if !strings.HasPrefix(got, "HTTP/1.1 200 OK\r\n") || !strings.Contains(unchunk(t, got), want) {
		t.Errorf("%s: no %q in %.300q", path, want, got)
	}
}
