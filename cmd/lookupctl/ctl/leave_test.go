package ctl

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestLeave(t *testing.T) {
	const others = `{"name":"r2","id":"2","role":"leader","alive":true,"health":"healthy",` +
		`"addresses":{"http":"OTHER"}},` +
		`{"name":"r3","id":"3","role":"voter","alive":false,"health":"gone","addresses":{"http":"OTHER"}}`
	const r1 = `,{"name":"r1","id":"1","role":"%s","alive":true,"addresses":{"http":"OTHER"}}`
	mine := func(other string) string {
		return `{"name":"r1","id":"1","role":"voter","cluster_id":"c1","members":[` +
			strings.ReplaceAll(others+fmt.Sprintf(r1, "voter"), "OTHER", other) + `]}`
	}
	with := func(tail string) http.HandlerFunc {
		return ok(`{"id":"2","members":[` + strings.ReplaceAll(others+tail, "OTHER", "h2:4161") + `]}`)
	}
	const waits = "removed dead replica r5 (id 5)\nr1 is leaving\n"
	const table = "REMAINS  ROLE    HEALTH   HTTP\nr2       leader  healthy  "
	for _, c := range []struct {
		name, stdout string
		args         string
		after        http.HandlerFunc // r1's status after it has left
		others       http.HandlerFunc
	}{
		{"out", "r1 has left cluster c1\n" + table + "h2:4161\nr3       voter   gone     h2:4161\n", "leave",
			statusOfR4("9", "", "none", ""), with("")},
		{"out, but known", "r1 has left cluster c1\n" + table + "h2:4161\nr3       voter   gone     h2:4161\n", "leave",
			statusOfR4("1", "", "none", ""), with(fmt.Sprintf(r1, "none"))},
		{"the others are late", "r1 has left cluster c1\n" + table + "h2:4161\nr3       voter   gone     h2:4161\n",
			"leave",
			statusOfR4("9", "", "none", ""),
			inOrder(with(fmt.Sprintf(r1, "voter")+`,{"name":"r0","id":"0","role":"voter"}`), with(""))},
		{"the others are silent",
			"r1 has left cluster c1\n" +
				"The remaining replicas are unreachable from this machine. Their last known state was:\n" +
				table + "b\nr3       voter   gone     b\n", "leave",
			statusOfR4("9", "", "none", ""), hangUp},
		{"in JSON", `{"name":"r1","id":"1","remain":[` +
			`{"name":"r2","id":"2","role":"leader","alive":true,"health":"healthy","applied_index":0,"lag":0,` +
			`"last_contact_ms":0,"divergences":0,"version":"","log_level":0,"gone_ms":0,"leaving":false,` +
			`"addresses":{"tcp":"","http":"h2:4161","cluster":"","gossip":""}` + noTLS + `},` +
			`{"name":"r3","id":"3","role":"voter","alive":false,"health":"gone","applied_index":0,"lag":0,` +
			`"last_contact_ms":0,"divergences":0,"version":"","log_level":0,"gone_ms":0,"leaving":false,` +
			`"addresses":{"tcp":"","http":"h2:4161","cluster":"","gossip":""}` + noTLS + `}],"seen_out":true,` +
			`"removed":[{"name":"r5","id":"5"}]}` + "\n",
			"-o json leave --force", statusOfR4("9", "", "none", ""), with("")},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := serve(t, routes{"GET /cluster/status": c.others})
			a := serve(t,
				routes{"GET /cluster/status": inOrder(ok(mine(b.host())), ok(mine(b.host())), hangUp, c.after),
					"POST /cluster/leave": ok(`{"message":"LEFT","removed":[{"name":"r5","id":"5"}]}`)})
			r := &run{names: []string{b.host(), "b"}}
			r.do(t, append([]string{"--addr", a.URL}, strings.Fields(c.args)...)...)
			r.want(t, 0, c.stdout, waits)
			want := "/cluster/leave"
			if strings.Contains(c.args, "--force") {
				want += "?force=true"
			}
			if got := a.asked("POST"); len(got) != 1 || got[0] != want {
				t.Errorf("posted %q, want %s", got, want)
			}
		})
	}
}

func TestLeaveAfterLosingContact(t *testing.T) {
	member, empty := statusOfR4("4", "c1", "voter", ""), statusOfR4("9", "", "none", "")
	const stdout = "r4 has left cluster c1\n" +
		"The remaining replicas are unreachable from this machine. Their last known state was:\n" +
		"REMAINS  ROLE  HEALTH  HTTP\n"
	for _, c := range []struct {
		name, timeout string
		status        http.HandlerFunc
		cause         string // why contact was lost
		takes         time.Duration
	}{
		{"the tunnel ends", "2m", hangUp, hungUp, 5 * time.Second},
		{"the tunnel hangs", "2m", hang, "timed out after 5s", 10 * time.Second},
		{"a proxy responds", "2m", reply(502, ""), "502 Bad Gateway", 5 * time.Second},
		{"the timeout comes first", "2s", hangUp, hungUp, 2 * time.Second},
		{"the first poll outlasts the timeout", "2s", hang, "deadline", 2 * time.Second},
		{"a reachable replica is awaited", "2m", lasting(time.Minute, member, empty), "", time.Minute},
		{"short gaps do not add up", "2m",
			lasting(4*time.Second, hangUp, lasting(time.Second, member, lasting(4*time.Second, hangUp, empty))),
			"", 9 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				a := serve(t, routes{
					"GET /cluster/status": inOrder(member, c.status),
					"POST /cluster/leave": ok(`{"message":"LEFT"}`),
				})
				stderr := "r4 is leaving\n"
				if c.cause != "" {
					stderr += "lost contact with r4 (" + c.cause + "); it has left, but lookupctl could not " +
						"confirm that it is empty and ready to join again\n"
				}
				began := time.Now()
				r := &run{
					settings: func(s *settings) { s.pollEvery = 100 * time.Millisecond },
					// The request's timeout and the command's may expire together.
					names: []string{"context deadline exceeded", "deadline", "timed out after 2s", "deadline"},
				}
				r.do(t, "--addr", a.URL, "--timeout", c.timeout, "leave").want(t, 0, stdout, stderr)
				if took := time.Since(began).Truncate(time.Second); took != c.takes {
					t.Errorf("leave took %s, want %s", took, c.takes)
				}
			})
		})
	}
}

func TestInterruptedLeave(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		a := serve(t, routes{
			"GET /cluster/status": inOrder(ok(statusJSON), hangUp),
			"POST /cluster/leave": ok(`{"message":"LEFT"}`),
		})
		(&run{ctx: ctx}).do(t, "--addr", a.URL, "leave").want(t, 1, "", "r1 is leaving\n"+
			"lookupctl: interrupted; the change may still be applied; check with 'lookupctl status' before retrying\n")
	})
}

func TestLeaveErrors(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{
			"GET /cluster/status": ok(statusJSON),
			"POST /cluster/leave": reply(409, `{"message":"LEAVE_REFUSED","reason":"r1 is the only voter: stop it"}`),
		})
		lookupctl(t, a, "leave").want(t, 1, "",
			"lookupctl: http://a returned LEAVE_REFUSED: r1 is the only voter: stop it\n")
		a.set("POST /cluster/leave", hangUp)
		lookupctl(t, a, "leave").want(t, 1, "", "lookupctl: no response: http://a: "+hungUp+
			"; the change may still be applied; check with 'lookupctl status' before retrying\n")
		a.set("POST /cluster/leave", ok(`{"message":"LEFT"}`))
		lookupctl(t, a, "--timeout", "500ms", "leave").want(t, 1, "", "r1 is leaving\n"+
			"lookupctl: r1 has not left after 500ms: its role is still leader; the replica keeps trying; see "+
			"'lookupctl --addr http://a status'\n")
	})
}
