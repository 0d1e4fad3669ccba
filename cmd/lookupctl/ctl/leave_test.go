package ctl

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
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

func TestLeaveErrors(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{
			"GET /cluster/status": ok(statusJSON),
			"POST /cluster/leave": reply(409, `{"message":"LEAVE_REFUSED","reason":"r1 is the only voter: stop it"}`),
		})
		lookupctl(t, a, "leave").want(t, 1, "",
			"lookupctl: http://a returned LEAVE_REFUSED: r1 is the only voter: stop it\n")
		a.set("POST /cluster/leave", ok(`{"message":"LEFT"}`))
		lookupctl(t, a, "--timeout", "500ms", "leave").want(t, 1, "", "r1 is leaving\n"+
			"lookupctl: r1 has not left after 500ms: its role is still leader; the replica keeps trying; see "+
			"'lookupctl --addr http://a status'\n")
	})
}
