package ctl

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// The tests of package enroll cover the requests to an nsqd. This test covers the choice of nsqds.
func TestEnroll(t *testing.T) {
	nsqd := serve(t, routes{
		"GET /info":                            ok(`{"broadcast_address":"n1","tcp_port":4150}`),
		"GET /config/nsqlookupd_tcp_addresses": ok(`["h1:4160"]`),
		"PUT /config/nsqlookupd_tcp_addresses": ok(`[]`),
	})
	a := serve(t, routes{
		"GET /cluster/status": ok(statusJSON),
		"GET /nodes": ok(`{"producers":[{"broadcast_address":"127.0.0.1","tcp_port":4150,"http_port":` +
			strings.TrimPrefix(nsqd.host(), "127.0.0.1:") + `,"topics":[]}]}`),
		"GET /cluster/nsqds": ok(
			`{"nsqds":[{"broadcast_address":"n1","tcp_port":4150,"sessions":[{"replica":"r1"},{"replica":"r2"}]}]}`),
	})
	const table = `NODE  BEFORE   AFTER
n1    h1:4160  h1:4160, h2:4160

This change is lost when an nsqd restarts. To make it permanent, use these flags instead of its current ones:
-lookupd-tcp-address=h1:4160 -lookupd-tcp-address=h2:4160
`
	for _, arg := range []string{"--all", nsqd.host(), "127.0.0.1"} {
		r := lookupctl(t, a, "enroll", arg)
		if got := strings.NewReplacer("n1:4150", "n1", "127.0.0.1:4150",
			"n1").Replace(r.stdout.String()); r.code != 0 ||
			strings.Join(strings.Fields(got), " ") != strings.Join(strings.Fields(table), " ") {
			t.Errorf("%s: exit code %d, %s\n%s", arg, r.code, r.stderr.String(), got)
		}
		if want := "the address of r3 is unknown; run enroll again when it is back up\n"; r.stderr.String() != want {
			t.Errorf("%s: stderr %q", arg, r.stderr.String())
		}
	}
	if r := lookupctl(t, a, "enroll", "n7"); r.code != 1 ||
		!strings.Contains(r.stderr.String(),
			"nsqd n7 is not registered; specify its HTTP address, such as nsqd1:4151") {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
	if r := lookupctl(t, a, "enroll", strings.TrimPrefix(dead(t), "http://")); r.code != 1 ||
		!strings.Contains(r.stderr.String(), "connection refused") {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
}

func TestEnrollShowsAnUnregisteredNsqdByItsTCPPort(t *testing.T) {
	nsqd := serve(t, routes{
		"GET /info":                            ok(`{"broadcast_address":"n1","tcp_port":4150}`),
		"GET /config/nsqlookupd_tcp_addresses": ok(`["old:4160"]`),
		"PUT /config/nsqlookupd_tcp_addresses": ok(`[]`),
	})
	replica := serve(t, routes{
		"GET /cluster/status": ok(statusJSON),
		"GET /nodes":          ok(`{"producers":[]}`),
		"GET /cluster/nsqds": ok(
			`{"nsqds":[{"broadcast_address":"n1","tcp_port":4150,"sessions":[{"replica":"r1"},{"replica":"r2"}]}]}`),
	})
	if r := lookupctl(t, replica, "enroll", "--keep", nsqd.host()); !strings.Contains(r.stdout.String(), "\nn1:4150 ") {
		t.Errorf("exit code %d, %s%s", r.code, r.stdout.String(), r.stderr.String())
	}
}

func TestEnrollWarnsAboutRunningLookupds(t *testing.T) {
	running, own := serve(t, routes{}).host(), serve(t, routes{}).host()
	stopped := strings.TrimPrefix(dead(t), "http://")
	alias := strings.Replace(own, "127.0.0.1", "[::ffff:127.0.0.1]", 1)
	replica := serve(t, routes{
		"GET /cluster/status": ok(`{"name":"r1","id":"1","role":"leader","members":[` +
			`{"name":"r1","role":"leader","alive":true,"addresses":{"tcp":"` + own + `"}}]}`),
		"GET /nodes": ok(`{"producers":[]}`),
		"GET /cluster/nsqds": ok(
			`{"nsqds":[{"broadcast_address":"n1","tcp_port":4150,"sessions":[{"replica":"r1"}]}]}`),
	})
	for _, c := range []struct {
		flag              string
		warnings, changes int
	}{
		{flag: "--keep=false", warnings: 1, changes: 2},
		{flag: "--yes", warnings: 1, changes: 2},
		{flag: "--keep", changes: 1},
	} {
		nsqd := serve(t, routes{
			"GET /info":                            ok(`{"broadcast_address":"n1","tcp_port":4150}`),
			"GET /config/nsqlookupd_tcp_addresses": ok(fmt.Sprintf("[%q,%q,%q]", running, stopped, alias)),
			"PUT /config/nsqlookupd_tcp_addresses": ok(`[]`),
		})
		r := &run{}
		stderr := r.do(t, "--addr", replica.URL, "enroll", c.flag, nsqd.host()).stderr.String()
		if changes := len(nsqd.asked("PUT")); r.code != 0 || changes != c.changes ||
			strings.Count(stderr, `to undo: curl -X PUT -d '["`+running) != c.warnings ||
			strings.Count(stderr, "warning: ") != c.warnings ||
			strings.Count(stderr, running+" will be removed from 1 nsqd, but it is running") != c.warnings {
			t.Errorf("%s: exit code %d after %d changes:\n%s", c.flag, r.code, changes, stderr)
		}
	}
}

// An nsqd that already has the address of a replaced machine needs two PINGs to connect to the new one.
func TestEnrollWaitsForTheNextPing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		nsqd := serve(t, routes{
			"GET /info":                            ok(`{"broadcast_address":"n1","tcp_port":4150}`),
			"GET /config/nsqlookupd_tcp_addresses": ok(`["h1:4160","h2:4160"]`),
		})
		connects := time.Now().Add(30 * time.Second)
		replica := serve(t, routes{
			"GET /cluster/status": ok(statusJSON),
			"GET /nodes":          ok(`{"producers":[]}`),
			"GET /cluster/nsqds": func(w http.ResponseWriter, r *http.Request) {
				ok(fmt.Sprintf(`{"nsqds":[{"broadcast_address":"n1","tcp_port":4150,"sessions":`+
					`[{"replica":"r1"},{"replica":"r2","orphan":%t}]}]}`, time.Now().Before(connects)))(w, r)
			},
		})
		for _, c := range []struct {
			flag     string
			exitCode int
		}{{"--timeout=2s", 1}, {"--output=json", 0}} {
			r := &run{settings: func(s *settings) { s.pollEvery = time.Second }}
			if r.do(t, "--addr", replica.URL, c.flag, "enroll", "--keep", nsqd.host()); r.code != c.exitCode {
				t.Errorf("%s: exit code %d, %s", c.flag, r.code, r.stderr.String())
			}
		}
	})
}

// A dead member and its replacement share an address.
func TestEnrollWithASharedAddress(t *testing.T) {
	for _, before := range [][]string{{"old"}, {"old", "older"}} {
		inBubble(t, func(t *testing.T) {
			s := newEnrollSite(t, before...)
			var status api.Status
			for _, name := range []string{"r1", "r2-dead", "r2"} {
				m := api.Member{Name: name, Role: api.RoleVoter, Alive: name != "r2-dead"}
				m.Addresses.TCP = name[:2]
				status.Members = append(status.Members, m)
			}
			s.replica.set("GET /cluster/status", okJSON(status))
			out := lookupctl(t, s.replica, "enroll", "--all").stdout.String()
			if !strings.HasSuffix(out, "\n-lookupd-tcp-address=r1 -lookupd-tcp-address=r2\n") {
				t.Error(out)
			}
			s.wantAddresses("r1 r2")
		})
	}
}
