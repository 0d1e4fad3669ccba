package ctl

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

const shadowNodes = `{"producers":[{"remote_address":"%R","hostname":"h","broadcast_address":"n1","tcp_port":4150,` +
	`"http_port":4151,"version":"1.3.0","topics":["t"],"tombstones":[false]}]}`

// shadowed serves topic t with the given channels and one nsqd that is connected from remote.
func shadowed(t *testing.T, remote string, channels string) *fake {
	t.Helper()
	nodes := strings.ReplaceAll(shadowNodes, "%R", remote)
	return serve(t, routes{
		"GET /topics":           ok(`{"topics":["t"]}`),
		"GET /channels?topic=t": ok(`{"channels":[` + channels + `]}`),
		"GET /lookup?topic=t":   ok(`{"channels":[` + channels + `],` + strings.TrimPrefix(nodes, "{")),
		"GET /nodes":            ok(nodes),
	})
}

// compare runs shadow with fast polls, for 50 ms.
func compare(t *testing.T, a *fake, from ...string) *run {
	t.Helper()
	return compareFor(t, "50ms", a, from...)
}

func compareFor(t *testing.T, total string, a *fake, from ...string) *run {
	t.Helper()
	r := &run{names: []string{a.host(), "a"}, settings: func(s *settings) { s.minInterval = time.Millisecond }}
	return r.do(t, "--addr", a.URL, "shadow", "--every", "1ms", "--for", total, "--from", strings.Join(from, ","))
}

func TestShadow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := shadowed(t, "10.0.0.1:5", `"x","y"`)
		x, y := shadowed(t, "10.0.0.1:6", `"x"`), shadowed(t, "10.0.0.1:7", `"y"`)
		if r := compare(t, a, x.URL, y.URL); r.code != 0 ||
			r.stdout.String() != "0 differences in 50ms, safe to cut over\n" {
			t.Errorf("exit code %d, %s%s", r.code, r.stdout.String(), r.stderr.String())
		}
		r := compare(t, a, x.URL)
		for _, want := range []string{"raftlookupd  channel y of topic t in /channels  ",
			"raftlookupd  channel y of topic t in /lookup ", "\n2 differences in 50ms\n"} {
			if !strings.Contains(r.stdout.String(), want) {
				t.Errorf("%q is not in\n%s", want, r.stdout.String())
			}
		}
		if r.code != 1 ||
			!strings.Contains(r.stderr.String(), "only raftlookupd has channel y of topic t in /lookup\n") ||
			!strings.Contains(r.stderr.String(), "do not switch consumers yet") {
			t.Errorf("exit code %d, %s", r.code, r.stderr.String())
		}
	})
}

// A change that reaches one side just before it is polled is not a difference.
func TestShadowIgnoresTransientDifferences(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b := shadowed(t, "r:1", `"x"`), shadowed(t, "r:2", `"x"`)
		b.set("GET /channels?topic=t",
			inOrder(ok(`{"channels":["x"]}`), ok(`{"channels":[]}`), ok(`{"channels":["x","new"]}`),
				ok(`{"channels":["x"]}`)))
		b.set("GET /lookup?topic=t",
			inOrder(reply(http.StatusNotFound, `{"message":"TOPIC_NOT_FOUND"}`), b.routes["GET /lookup?topic=t"]))
		if r := compare(t, a, b.URL); r.code != 0 {
			t.Errorf("exit code %d, %s%s", r.code, r.stdout.String(), r.stderr.String())
		}
	})
}

// If the time runs out while a difference is too recent to judge, shadow keeps polling.
func TestShadowWaitsUntilItIsDecided(t *testing.T) {
	a, b := shadowed(t, "r:1", `"x"`), shadowed(t, "r:2", `"x"`)
	b.set("GET /channels?topic=t", inOrder(ok(`{"channels":[]}`), ok(`{"channels":[]}`), ok(`{"channels":["x"]}`)))
	if r := compareFor(t, "1ns", a, b.URL); r.code != 0 {
		t.Errorf("exit code %d, %s%s", r.code, r.stdout.String(), r.stderr.String())
	}
}

func TestShadowWithFailedPolls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b := shadowed(t, "r:1", `"x"`), shadowed(t, "r:2", `"x"`)
		if r := compare(t, a, dead(t)); r.code != 1 || r.stdout.String() != "" ||
			!strings.HasSuffix(r.stderr.String(), "connection refused; start it, or remove it from --from\n") {
			t.Errorf("exit code %d, %s%s", r.code, r.stdout.String(), r.stderr.String())
		}
		denying := shadowed(t, "r:3", `"x"`)
		denying.set("GET /lookup?topic=t", reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`))
		if r := compare(t, a, denying.URL); r.code != 1 || !strings.Contains(r.stderr.String(), "FORBIDDEN") {
			t.Errorf("exit code %d, %s%s", r.code, &r.stdout, &r.stderr)
		}
		b.set("GET /topics", inOrder(ok(`{"topics":["t"]}`), hangUp))
		r := compare(t, a, b.URL)
		if r.code != 1 || strings.Contains(r.stdout.String(), "safe") ||
			strings.Contains(r.stderr.String(), "responding again") ||
			strings.Count(r.stderr.String(), "retrying") != 1 || !strings.Contains(r.stderr.String(), "run it again") {
			t.Errorf("exit code %d, %s%s", r.code, r.stdout.String(), r.stderr.String())
		}
		expired := reply(http.StatusUnauthorized, `{"message":"UNAUTHORIZED"}`)
		a.set("GET /topics", inOrder(ok(`{"topics":["t"]}`), expired))
		r = compare(t, a, shadowed(t, "r:2", `"x"`).URL)
		if r.code != 1 || !strings.Contains(r.stderr.String(), "incomplete: "+a.URL+" returned UNAUTHORIZED") {
			t.Errorf("exit code %d, %s%s", r.code, &r.stdout, &r.stderr)
		}
	})
}
