package ctl

import (
	"net"
	"strings"
	"testing"
	"time"
)

func TestDoctor(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/status": ok(statusJSON),
		"GET /ping":           ok("OK"),
		"GET /cluster/nsqds":  ok(`{"nsqds":[]}`),
	})
	r := lookupctl(t, a, "--timeout", "1s", "doctor")
	for _, want := range []string{
		"PROBLEM      r3 is down\n  Impact     the cluster goes on, but changes stop when one more voter fails\n  Fix        on r3, ",
		"\n1 problem, 0 warnings. Checked: the cluster, as its replicas see it.\nNot checked: the addresses and names that the replicas announce"} {
		if !strings.Contains(r.stdout.String(), want) {
			t.Errorf("no %q in\n%s", want, r.stdout.String())
		}
	}
	if r.code != exitFailed || r.stderr.String() != "lookupctl: 1 problem found; see above for details\n" {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}

	machine := (&run{}).do(t, "doctor", "-o", "json", "--", "-raft-timeout", "1ms")
	machine.want(t, exitFailed,
		`{"problems":1,"warnings":0,"findings":[{"severity":"problem","check":"configuration","kind":"configuration","where":[],"topics":[],`+
			`"what":"-raft-timeout: must be from 50ms to 10s, not 1ms","why":"the replica does not start","do":"correct the setting; 'raftlookupd -help' lists all"}],`+
			`"checks":["configuration"],"not_checked":[]}`+"\n", "lookupctl: 1 problem found; see above for details\n")
	if file := (&run{}).do(t, "doctor", "missing.toml"); !strings.Contains(file.stdout.String(),
		"read config file missing.toml") {
		t.Errorf("a file: %s", file.stdout.String())
	}
}

func TestCanRestart(t *testing.T) {
	a := serve(t, routes{"GET /cluster/status": ok(statusJSON), "GET /cluster/nsqds": ok(`{"nsqds":[]}`)})
	const hidden = "lookupctl: 1 nsqd not visible to this client; retry, or use a token that can read all topics\n"
	lookupctl(t, a, "can-restart", "r3").want(t, exitFailed, "", hidden)
	a.set("GET /cluster/nsqds",
		ok(`{"nsqds":[{"broadcast_address":"web1","tcp_port":4150,"sessions":[{"replica":"r2"}]}]}`))
	lookupctl(t, a, "can-restart", "r3").want(t, exitDone, "r3 is safe to stop.\n", "")
	const reasons = "without it 1 voter is healthy, and changes need 2 (r3: gone)"
	lookupctl(t, a, "can-restart", "r1").want(t, exitFailed, "", "lookupctl: r1 is not safe to stop: "+reasons+"\n")
	lookupctl(t, a, "-o", "json", "can-restart", "r1", "--single").want(t, exitFailed,
		`{"name":"r1","can":false,"leads":true,"reasons":["`+reasons+`"]}`+"\n",
		"lookupctl: r1 is not safe to stop: "+reasons+"\n")
}

func TestConformance(t *testing.T) {
	a := serve(t, routes{"GET /info": ok(`{"version":"1.2.1"}`), "GET /ping": ok("PONG")})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.Close()
		}
	}()
	t.Cleanup(func() { _ = l.Close() })
	conformance := func(args ...string) *run {
		t.Helper()
		r := &run{names: []string{a.host(), "a"}, env: []string{"LOOKUPCTL_ADDR=other"}}
		return r.do(t, append([]string{"conformance", "--http", a.URL, "--tcp", l.Addr().String()}, args...)...)
	}
	conformance("http-info", "tombstone").want(t, exitDone, `CHECK      RESULT  EXPECTED
http-info  pass    GET /info returns the version, which clients use to choose their requests.

http://a (version 1.2.1): 1 passed, 0 failed, 0 known to differ, 1 not run.
To run all checks, add --write --slow. See --help for their side effects.
`, "")
	conformance("http-ping").want(t, exitFailed, `CHECK      RESULT  EXPECTED
http-ping  fail    GET /ping returns 200 OK.

fail         http-ping
at           GET /ping
expected     200 OK
seen         200 PONG
source       nsqlookupd/http.go pingHandler

http://a (version 1.2.1): 0 passed, 1 failed, 0 known to differ, 0 not run.
`, "lookupctl: 1 required check failed; see above for details\n")
	conformance("--list", "tombstone-lifetime").want(t, exitDone,
		`CHECK               NEEDS           KIND      EXPECTED                                                     SOURCE
tombstone-lifetime  --write --slow  required  After the tombstone lifetime, /lookup lists the nsqd again.  nsqlookupd/registration_db.go IsTombstoned
`, "")
	if r := conformance("--http", dead(t)); r.code != exitFailed ||
		!strings.HasSuffix(r.stderr.String(), "specify the lookupd's addresses with --http and --tcp\n") {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
	const help = "; see 'lookupctl conformance --help'\n"
	conformance("--slow").want(t, exitUsage, "", "lookupctl: --slow requires --write"+help)
	conformance("none").want(t, exitUsage, "", "lookupctl: unknown check: none; list the checks with --list"+help)
	(&run{}).do(t, "conformance", "--http", "a,b").want(t, exitUsage, "",
		"lookupctl: conformance tests one lookupd, but 2 addresses were given; choose one with --http"+help)
}

// After a rolling restart, nsqds lack connections without ever having been cut off completely.
func TestDoctorAllowsForReconnecting(t *testing.T) {
	const started = `{"records":[{"kind":"replica_started","time":"2026-01-01T12:00:00Z"}]}`
	a := serve(t, routes{
		"GET /cluster/history":                              ok(`{"records":[]}`),
		"GET /cluster/history?kind=replica_started&limit=1": ok(started),
	})
	c := newClient([]string{a.URL}, time.Minute, 1<<20, access{})
	defer c.http.CloseIdleConnections()
	for minute, want := range map[int]bool{-1: true, 1: false} {
		since := time.Date(2026, 1, 1, 12, minute, 0, 0, time.UTC)
		if got := c.connectionsLostSince(t.Context(), since); got != want {
			t.Errorf("since %s: %v", since, got)
		}
	}
}
