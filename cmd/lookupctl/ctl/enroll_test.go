package ctl

import (
	"fmt"
	"net/http"
	"os"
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
	if r := lookupctl(t, a, "enroll", "--keep", "--all"); !strings.Contains(r.stdout.String(), "in addition to") {
		t.Errorf("with --keep, the advice is\n%s", &r.stdout)
	}
	if r := lookupctl(t, a, "enroll", "n7"); r.code != 1 ||
		!strings.Contains(r.stderr.String(),
			"nsqd n7 is not registered; specify its HTTP address, such as nsqd1:4151") {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
	if r := lookupctl(t, a, "enroll", strings.TrimPrefix(dead(t), "http://")); r.code != 1 ||
		!strings.Contains(r.stderr.String(), "connection refused; make its HTTP port reachable") {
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
	probe := strings.Replace(own, ":", ":0", 1)
	replica := serve(t, routes{
		"GET /cluster/status": ok(`{"name":"r1","id":"1","role":"leader","members":[` +
			`{"name":"r1","role":"leader","alive":true,"addresses":{"tcp":"` + own + `"}}]}`),
		"GET /nodes": ok(`{"producers":[]}`),
		"GET /cluster/nsqds": ok(
			`{"nsqds":[{"broadcast_address":"n1","tcp_port":4150,"sessions":[{"replica":"r1"}]}]}`),
	})
	for _, c := range []struct {
		flag                    string
		code, warnings, changes int
	}{
		{flag: "--keep=false", code: 1},
		{flag: "--replace", warnings: 1, changes: 2},
		{flag: "--keep", changes: 1},
	} {
		nsqd := serve(t, routes{
			"GET /info":                            ok(`{"broadcast_address":"n1","tcp_port":4150}`),
			"GET /config/nsqlookupd_tcp_addresses": ok(fmt.Sprintf("[%q,%q,%q,%q]", running, stopped, alias, probe)),
			"PUT /config/nsqlookupd_tcp_addresses": ok(`[]`),
		})
		r := &run{}
		stderr := r.do(t, "--addr", replica.URL, "enroll", c.flag, nsqd.host()).stderr.String()
		if changes := len(nsqd.asked("PUT")); r.code != c.code || changes != c.changes ||
			strings.Contains(stderr, "--keep to keep it, or --replace") != (c.code == 1) ||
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

// The nsqd listens on TCP port 4150, and PORT is its HTTP port.
func TestWhichNsqdIsEnrolled(t *testing.T) {
	row := func(tcp int, http, hostname string) string {
		return fmt.Sprintf(`{"broadcast_address":"127.0.0.1","tcp_port":%d,"http_port":%s,"hostname":%q}`,
			tcp, http, hostname)
	}
	own, named := row(4150, "PORT", "n1"), ok(`{"broadcast_address":"n1","tcp_port":4150,"hostname":"n1"}`)
	for name, c := range map[string]struct {
		listed, args string
		info         http.HandlerFunc // the response to the first request
		fails        string
	}{
		"a neighbor":       {row(1, "1", "n1") + "," + row(6150, "PORT", "n1"), "127.0.0.1:6150", named, ""},
		"no hostname":      {own, "--all", ok(`{}`), ""},
		"/info is refused": {own, "--all", reply(499, ""), ""},
		"/info fails":      {own, "--all", reply(500, ""), "returned 500"},
		"a nameless twin":  {own + "," + row(6150, "PORT", ""), "127.0.0.1:6150", named, "several announce"},
		"the right twin":   {row(4150, "PORT", "") + "," + row(6150, "PORT", ""), "127.0.0.1:4150", named, ""},
		"a name of two":    {own + "," + row(6150, "PORT", "n1"), "n1:PORT", named, "matches several"},
		"also a display name": {
			own + `,{"broadcast_address":"127.0.0.1","tcp_port":PORT,"http_port":1}`, "127.0.0.1:PORT", named,
			"matches several",
		},
		"no listing":              {"malformed", "127.0.0.1:PORT", named, "for /nodes"},
		"a name and a state file": {own + "," + row(1, "1", "n2"), "--state-file " + os.DevNull + " n1", named, ""},
	} {
		inBubble(t, func(t *testing.T) {
			s := newEnrollSite(t, "old")
			withPort := strings.NewReplacer("PORT", strings.TrimPrefix(s.nsqd.host(), "127.0.0.1:")).Replace
			s.replica.set("GET /nodes", ok(withPort(`{"producers":[`+c.listed+`]}`)))
			s.nsqd.set("GET /info", inOrder(c.info, named))
			r := lookupctl(t, s.replica, strings.Fields(withPort("enroll --keep "+c.args))...)
			if isChanged := len(s.nsqd.asked("PUT")) > 0; isChanged != (c.fails == "") || isChanged != (r.code == 0) ||
				!strings.Contains(r.stderr.String(), c.fails) {
				t.Errorf("%s: changed %t, exit code %d, %s", name, isChanged, r.code, &r.stderr)
			}
		})
	}
}

func TestEnrollShowsAnUnchangedNsqdUnlessItFails(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newEnrollSite(t, "r1", "r2", "r3")
		s.register(s.nsqd.host(), "127.0.0.1:1")
		r := lookupctl(t, s.replica, "enroll", "--all", "--keep", "-o", "json")
		if out := r.stdout.String(); r.code != 1 || strings.Count(out, `"node"`) != 1 ||
			!strings.Contains(out, s.nsqd.host()) {
			t.Errorf("exit code %d, %s", r.code, out)
		}
	})
}

func TestEnrollWithoutAStatusChangesNothing(t *testing.T) {
	s := newEnrollSite(t, "old")
	s.replica.set("GET /cluster/status", reply(503, ""))
	if r := lookupctl(t, s.replica, "enroll", "--all"); r.code != 1 || len(s.nsqd.calls) > 0 {
		t.Errorf("exit code %d after %q", r.code, s.nsqd.calls)
	}
}
