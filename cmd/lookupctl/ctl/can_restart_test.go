package ctl

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

func TestCanRestart(t *testing.T) {
	a := serve(t, routes{"GET /cluster/status": ok(statusJSON), "GET /cluster/nsqds": ok(`{"nsqds":[]}`)})
	const hidden = "lookupctl: 1 nsqd not visible to this client; retry, or use a token that can read all topics\n"
	lookupctl(t, a, "can-restart", "r3").want(t, exitFailed, "", hidden)
	a.set("GET /cluster/nsqds",
		ok(`{"nsqds":[{"broadcast_address":"web1","tcp_port":4150,"sessions":[{"replica":"r2"}]}]}`))
	lookupctl(t, a, "can-restart", "r3").want(t, exitDone, "r3 is safe to stop.\n", "")
	const reasons = "without it 1 voter is healthy, but quorum needs 2 (r3: gone)"
	lookupctl(t, a, "can-restart", "r1").want(t, exitFailed, "", "lookupctl: r1 is not safe to stop: "+reasons+"\n")
	lookupctl(t, a, "-o", "json", "can-restart", "r1", "--single").want(t, exitFailed,
		`{"name":"r1","can":false,"leads":true,"reasons":["`+reasons+`"]}`+"\n",
		"lookupctl: r1 is not safe to stop: "+reasons+"\n")
}

func TestCanRestartMentionsFailedFetches(t *testing.T) {
	for where, want := range map[string]string{"r1": "could not fetch channels from r1.", "r3": "r3 is safe to stop."} {
		status := `{"summary":{"title":"1 problem"},"findings":[{"kind":"nsqd_without_channels","where":["` +
			where + `"]}],` + statusJSON[1:]
		a := serve(t, routes{
			"GET /cluster/status": ok(status),
			"GET /cluster/nsqds":  ok(`{"nsqds":[{"sessions":[{"replica":"r2"}]}]}`),
		})
		r := lookupctl(t, a, "can-restart", "r3")
		if out := r.stdout.String(); r.code != exitDone || !strings.Contains(out, want) ||
			strings.Contains(out, "safe") != (where == "r3") {
			t.Errorf("a failure on %s: exit code %d: %s%s", where, r.code, out, r.stderr.String())
		}
	}
}

func TestShortNamesOfReplicas(t *testing.T) { inBubble(t, testShortNamesOfReplicas) }

func testShortNamesOfReplicas(t *testing.T) {
	var members []string
	for name := range strings.FieldsSeq("r1.a.test r2.a.test r2.b.test r3.a.test r3 10.0.0.4 local.b.test") {
		members = append(members, `{"name":"`+name+`","role":"voter","alive":true,"health":"healthy"}`)
	}
	a := serve(t, routes{
		"GET /cluster/nsqds": ok(`{"nsqds":[]}`),
		"GET /cluster/status": ok(`{"name":"r3","id":"3","cluster_id":"c","leader":"r3","replaces":["10.0.0.1:4161"],` +
			`"members":[{"name":"r1.a.test","role":"none"},` + strings.Join(members, ",") + `]}`),
	})
	for name, want := range map[string]string{
		"r1":        "r1.a.test is safe",
		"r1.a.test": "r1.a.test is safe",
		"r3":        "r3 is safe",
		"r2":        "no replica is named",
		"r":         "no replica is named",
		"r1.a":      "no replica is named",
		"r1.b.test": "no replica is named",
		"10":        "no replica is named",
		"local":     "local is not safe", // This is the nsqlookupd at 10.0.0.1.
	} {
		r := lookupctl(t, a, "can-restart", name)
		if out := r.stdout.String() + r.stderr.String(); !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d: %s", name, r.code, out)
		}
	}
	lookupctl(t, a, "remove", "r1")
	if posted := strings.Join(a.asked(http.MethodPost), " "); strings.Contains(posted, "r1.a.test") {
		t.Errorf("remove has completed the name: %s", posted)
	}
}

// migrationStatus returns the status of r1, whose second member r2 has the given role.
func migrationStatus(role string, replaces ...string) string {
	const member = `{"name":%q,"role":%q,"alive":true,"health":"healthy"}`
	list := ""
	if len(replaces) > 0 {
		list = `"` + strings.Join(replaces, `","`) + `"`
	}
	return fmt.Sprintf(`{"name":"r1","id":"1","leader":"r1","members":[`+member+","+member+`],"replaces":[%s]}`,
		"r1", "leader", "r2", role, list)
}

func TestCanRestartWaits(t *testing.T) {
	var requests atomic.Int32
	a := serve(t, routes{
		"GET /cluster/nsqds": ok(`{"nsqds":[]}`),
		"GET /cluster/status": func(w http.ResponseWriter, r *http.Request) {
			switch requests.Add(1) {
			case 1:
				w.WriteHeader(http.StatusServiceUnavailable)
			case 2:
				ok(migrationStatus("joining"))(w, r)
			default:
				ok(migrationStatus("reader"))(w, r)
			}
		},
	})
	got := lookupctl(t, a, "can-restart", "--wait=10s", "r2")
	if got.code != exitDone || !strings.HasSuffix(got.stderr.String(), "waiting: r2 does not vote yet\n") ||
		!strings.HasPrefix(got.stderr.String(), "waiting for up to ") {
		t.Errorf("exit code %d: %s", got.code, got.stderr.String())
	}

	a.set("GET /cluster/status", ok(migrationStatus("joining")))
	lookupctl(t, a, "can-restart", "--wait=1ns", "r2").
		want(t, exitFailed, "", "lookupctl: r2 is not safe to stop: r2 does not vote yet\n")

	a.set("GET /cluster/status", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	if got := lookupctl(t, a, "can-restart", "--wait=10s", "r2"); got.code != exitFailed ||
		strings.Contains(got.stderr.String(), "waiting") {
		t.Errorf("without permission: exit code %d: %s", got.code, &got.stderr)
	}
}

// A Kubernetes Service still leads to a replica for a few seconds after that has left the cluster.
func TestCanRestartReconnectsAfterAnError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var first atomic.Pointer[string]
		a := serve(t, routes{
			"GET /cluster/status": ok(migrationStatus("reader")),
			"GET /cluster/nsqds": func(w http.ResponseWriter, r *http.Request) {
				if first.CompareAndSwap(nil, &r.RemoteAddr); *first.Load() == r.RemoteAddr {
					reply(http.StatusServiceUnavailable, `{"message":"NOT_READY"}`)(w, r)
				} else {
					ok(`{"nsqds":[]}`)(w, r)
				}
			},
		})
		if got := lookupctl(t, a, "can-restart", "--wait=1s", "r2"); got.code != exitDone {
			t.Errorf("exit code %d: %s", got.code, got.stderr.String())
		}
	})
}

func TestCanRestartNsqlookupd(t *testing.T) {
	old := serve(t, routes{
		"GET /info":     ok(`{"version":"1.3.0"}`),
		"GET /nodes":    ok(`{"producers":[{"broadcast_address":"web1","tcp_port":4150}]}`),
		"GET /topics":   ok(`{"topics":["orders","tail#ephemeral"]}`),
		"GET /channels": ok(`{"channels":["audit"]}`),
	})
	address := strings.TrimPrefix(old.URL, "http://")
	stopped := strings.TrimPrefix(serve(t, routes{}).URL, "http://")
	a := serve(t, routes{
		"GET /cluster/status": ok(migrationStatus("joining", address)),
		"GET /cluster/nsqds":  ok(`{"nsqds":[]}`),
		"GET /topics":         ok(`{"topics":[],"channels":{}}`),
	})
	for _, step := range []struct{ reason, route, fix string }{
		{"r2 does not vote yet", "GET /cluster/status", migrationStatus("voter", address, stopped)},
		{"no nsqlookupd responds at " + stopped, "GET /cluster/status", migrationStatus("voter", address)},
		{"1 nsqd is not connected", "GET /cluster/nsqds",
			`{"nsqds":[{"broadcast_address":"web1","tcp_port":4150,"sessions":[{"replica":"r1"}]}]}`},
		{"lacks 1 topic", "GET /topics", `{"topics":["orders"],"channels":{}}`},
		{"lacks 1 channel", "GET /topics", `{"topics":["orders"],"channels":{"orders":["audit"]}}`},
	} {
		got := lookupctl(t, a, "can-restart", "127.0.0.1")
		if got.code != exitFailed || !strings.Contains(got.stderr.String(), step.reason) {
			t.Fatalf("exit code %d, %q; want %q", got.code, got.stderr.String(), step.reason)
		}
		a.set(step.route, ok(step.fix))
	}
	if got := lookupctl(t, a, "can-restart", "127.0.0.1"); got.code != exitDone {
		t.Errorf("exit code %d: %s", got.code, got.stderr.String())
	}
	for _, route := range []string{"GET /topics", "GET /nodes"} {
		old.set(route, inOrder(reply(http.StatusInternalServerError, ""), old.routes[route]))
		if got := lookupctl(t, a, "can-restart", "127.0.0.1"); got.code != exitFailed {
			t.Errorf("%s fails at the nsqlookupd: exit code %d: %s", route, got.code, &got.stdout)
		}
	}
}
