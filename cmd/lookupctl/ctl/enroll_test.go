package ctl

import (
	"strings"
	"testing"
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
		if got := strings.ReplaceAll(strings.ReplaceAll(r.stdout.String(), "127.0.0.1:4150", "n1"),
			"  ", " "); r.code != 0 ||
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
