package httpapi

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestCacheControl(t *testing.T) {
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateChannel("t", "c"))
	s := start(t, Config{Replica: f})
	for target, want := range map[string]string{
		"/lookup?topic=t":                          "no-cache",
		"/lookup?topic=t&consistency=linearizable": "no-cache",
		"/lookup?topic=t&index=2&wait=1ms":         "no-cache",
		"/topics":                                  "no-cache",
		"/channels?topic=t":                        "no-cache",
		"/nodes":                                   "no-cache",
		"/publishers":                              "no-cache",
		"/lookup?topic=none":                       "no-store",
		"/lookup?topic=none&index=2&wait=1ms":      "no-store",
		"/ping":                                    "no-store",
		"/readyz":                                  "no-store",
		"/cluster/history":                         "no-store",
		"/cluster/history?index=2&wait=1ms":        "no-store",
		"/debug/pprof/cmdline":                     "no-store",
		"/":                                        "no-store",
	} {
		if got := get(t, s, target).header.Get("Cache-Control"); got != want {
			t.Errorf("%s: Cache-Control %q, want %q", target, got, want)
		}
	}

	// A 304 must repeat the Cache-Control of the 200 (RFC 9110, 15.4.5).
	tag := get(t, s, "/topics").header.Get("ETag")
	if g := get(t, s, "/topics", "If-None-Match", tag); g.code != 304 || g.header.Get("Cache-Control") != "no-cache" {
		t.Errorf("revalidation: %d %v", g.code, g.header)
	}
}
