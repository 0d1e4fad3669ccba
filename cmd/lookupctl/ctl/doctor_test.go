package ctl

import (
	"strings"
	"testing"
	"time"
)

func TestDoctor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{
			"GET /cluster/status": ok(statusJSON),
			"GET /ping":           ok("OK"),
			"GET /cluster/nsqds":  ok(`{"nsqds":[]}`),
		})
		r := lookupctl(t, a, "--timeout", "1s", "doctor")
		for _, want := range []string{
			"PROBLEM      r3 is down\n  Impact     the cluster still works, but one more failure loses quorum\n" +
				"  Fix        restart r3: ",
			"\n1 problem, 0 warnings. Checked: the cluster, as its replicas see it.\n" +
				"Not checked: the replicas' advertised addresses"} {
			if !strings.Contains(r.stdout.String(), want) {
				t.Errorf("no %q in\n%s", want, r.stdout.String())
			}
		}
		if r.code != exitFailed || r.stderr.String() != "lookupctl: 1 problem found; see above for details\n" {
			t.Errorf("exit code %d, %s", r.code, r.stderr.String())
		}

		machine := (&run{}).do(t, "doctor", "-o", "json", "--", "-raft-timeout", "1ms")
		machine.want(t, exitFailed,
			`{"problems":1,"warnings":0,"findings":[{"severity":"problem","check":"configuration",`+
				`"kind":"configuration","where":[],"topics":[],`+
				`"what":"the configuration is invalid: -raft-timeout: must be from 50ms to 10s, not 1ms",`+
				`"why":"the replica cannot start, or starts without a protection",`+
				"\"do\":\"correct the setting; to list the flags, run: `raftlookupd -help`\""+
				`}],`+
				`"checks":["configuration"],"not_checked":[]}`+"\n",
			"lookupctl: 1 problem found; see above for details\n")
		if file := (&run{}).do(t, "doctor", "missing.toml"); !strings.Contains(file.stdout.String(),
			"read config file missing.toml") {
			t.Errorf("a file: %s", file.stdout.String())
		}
	})
}

// After a rolling restart, nsqds can be missing connections even though none of them lost all of
// its connections.
func TestDoctorAllowsForReconnecting(t *testing.T) {
	const started = `{"records":[{"kind":"replica_started","time":"2026-01-01T12:00:00Z"}]}`
	a := serve(t, routes{
		"GET /cluster/history":                              ok(`{"records":[]}`),
		"GET /cluster/history?kind=replica_started&limit=1": ok(started),
	})
	p := newProgram(nil, nil, nil, nil)
	p.flags.timeout = time.Minute
	c := p.newClient([]string{a.URL}, credentials{})
	defer c.http.CloseIdleConnections()
	for minute, want := range map[int]bool{-1: true, 1: false} {
		since := time.Date(2026, 1, 1, 12, minute, 0, 0, time.UTC)
		if got := c.connectionsLostSince(t.Context(), since); got != want {
			t.Errorf("since %s: %v", since, got)
		}
	}
}
