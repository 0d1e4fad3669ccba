package ctl

import (
	"net/http"
	"strings"
	"testing"
)

func TestDrainRetiresAStoppedNsqd(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes":         ok(nodesJSON),
		"GET /cluster/nsqds": ok(`{"nsqds":[],"drained":[]}`),
		"GET /cluster/history": ok(`{"records":[{"producer":"old:4150"},{"producer":"::1:4150"},` +
			`{"producer":"two:4150"},{"producer":"two:5150"}]}`),
		"POST /producer/drain": ok(""),
	})
	for args, want := range map[string]struct{ posted, output string }{
		"old":              {"old%3A4150", "retired old:4150"},
		"old -o json":      {"old%3A4150", `"retired":true`},
		"old:4150 -o json": {"old%3A4150", `"drained":false`},
		"old:4151":         {"old%3A4151", "retired old:4151"},
		"http://old:4151":  {"old%3A4151", "retired old:4151"},
		"::1:4150":         {"%3A%3A1%3A4150", "retired ::1:4150"},
		"two":              {"", "choose one of: two:4150, two:5150"},
		"old --wait":       {"", "retire it without --wait"},
		"old --undo":       {"", "unknown nsqd old"},
		"unknown":          {"", "unknown nsqd unknown"},
	} {
		before := len(a.asked(http.MethodPost))
		r := lookupctl(t, a, append([]string{"drain"}, strings.Fields(args)...)...)
		posted := strings.TrimPrefix(strings.Join(a.asked(http.MethodPost)[before:], " "), "/producer/drain?node=")
		output := r.stdout.String() + r.stderr.String()
		if posted != want.posted || !strings.Contains(output, want.output) || (r.code == 0) != (want.posted != "") {
			t.Errorf("drain %s: exit code %d, posted %q: %s", args, r.code, posted, output)
		}
	}
}

func TestDrainOfAnNsqdThatHasJustStopped(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes":           ok(`{"producers":[{"broadcast_address":"n","tcp_port":4150,"http_port":4151}]}`),
		"GET /cluster/nsqds":   ok(`{"nsqds":[],"drained":[]}`),
		"POST /producer/drain": ok(`{"message":"RETIRED"}`),
	})
	if r := lookupctl(t, a, "drain", "n"); r.code != 0 || !strings.HasPrefix(r.stdout.String(), "retired n:4150") {
		t.Errorf("exit code %d: %s%s", r.code, r.stdout.String(), r.stderr.String())
	}
}

func TestStoppedNsqdThatReturnsDuringItsDrain(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes":           ok(`{"producers":[]}`),
		"GET /cluster/nsqds":   inOrder(ok(`{"nsqds":[]}`), ok(drainedJSON)),
		"GET /cluster/history": ok(`{"records":[{"producer":"n2:4150"}]}`),
		"POST /producer/drain": ok(""),
	})
	if r := lookupctl(t, a, "drain", "n2"); r.code != 0 || !strings.HasPrefix(r.stdout.String(), "drained n2:4150") {
		t.Errorf("exit code %d: %s%s", r.code, &r.stdout, &r.stderr)
	}
}
