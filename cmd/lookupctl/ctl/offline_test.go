package ctl

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

func offlineStatus(offline string) http.HandlerFunc {
	return ok(`{"id":"1","name":"r1","summary":{"title":"-"},` +
		`"findings":[{"kind":"nsqd_gone"` + offline + `}]}`)
}

func TestRetireOfflineSparesAnNsqdThatIsBack(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/status":  offlineStatus(`,"offline":[{"producer":"n1:4150"},{"producer":"n2:4150"}]`),
		"GET /cluster/nsqds":   ok(drainedJSON), // n2 is drained, and so is an nsqd that was not offline.
		"POST /producer/drain": ok(`{"message":"DRAINED"}`),
	})
	r := lookupctl(t, a, "drain", "--offline")
	out := r.stdout.String()
	if r.code != 0 || !strings.Contains(out, "retired 1 nsqd") || strings.Contains(out, "n2") {
		t.Errorf("exit code %d: %s%s", r.code, out, r.stderr.String())
	}
	want := []string{
		"/producer/drain?node=n1%3A4150", "/producer/drain?node=n2%3A4150", "/producer/drain?node=n2%3A4151&undo=true",
	}
	if got := slices.Sorted(slices.Values(a.asked(http.MethodPost))); !slices.Equal(got, want) {
		t.Errorf("posted %q", got)
	}

	// The note about n2 meets a closed pipe.
	Run(t.Context(), []string{"--addr", a.URL, "drain", "--offline"}, nil, nil, io.Discard, closedPipe{})
	if got := slices.Sorted(slices.Values(a.asked(http.MethodPost)[len(want):])); !slices.Equal(got, want) {
		t.Errorf("with a closed stderr, posted %q", got)
	}
}

func TestRetireOfflineSparesTheOnlyNsqdIfItIsBack(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/status":  offlineStatus(`,"offline":[{"producer":"n2:4150"}]`),
		"GET /cluster/nsqds":   ok(drainedJSON),
		"POST /producer/drain": ok(`{"message":"DRAINED"}`),
	})
	r := lookupctl(t, a, "drain", "--offline")
	want := []string{"/producer/drain?node=n2%3A4150", "/producer/drain?node=n2%3A4151&undo=true"}
	if got := a.asked(http.MethodPost); r.code != 0 || !slices.Equal(got, want) {
		t.Errorf("exit code %d, posted %q", r.code, got)
	}
}

func TestOfflineErrors(t *testing.T) {
	a := serve(t, routes{"GET /cluster/status": offlineStatus("")})
	for args, want := range map[string]string{
		"nodes --offline":            "r1 does not list the offline nsqds",
		"drain --offline --wait":     "--offline cannot be combined",
		"drain --offline --reason x": "--offline cannot be combined",
		"drain --offline":            "r1 does not list the offline nsqds",
		"drain --offline n1":         "--offline cannot be combined",
		"drain --offline --undo":     "--offline cannot be combined",
		"drain":                      "drain requires NODE",
	} {
		if r := lookupctl(t, a, strings.Fields(args)...); r.code == 0 || !strings.Contains(r.stderr.String(), want) {
			t.Errorf("%s: exit code %d: %s", args, r.code, r.stderr.String())
		}
	}
}

func TestRetireOfflineSendsNothingForAConnectedNsqd(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/status": offlineStatus(`,"offline":[{"producer":"n1:4150"}]`),
		"GET /cluster/nsqds":  ok(`{"nsqds":[{"broadcast_address":"n1","tcp_port":4150}]}`),
	})
	lookupctl(t, a, "drain", "--offline").want(t, 0, "no nsqd is offline\n",
		"n1:4150 is in lookups, so it is not retired; if its machine is off, try again in a few minutes\n")
	if posts := a.asked(http.MethodPost); len(posts) > 0 {
		t.Errorf("posted %q", posts)
	}
}

func TestRetireOfflineAcceptsAForgottenNsqd(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/status":  offlineStatus(`,"offline":[{"producer":"n1:4150"}]`),
		"POST /producer/drain": reply(http.StatusNotFound, `{"message":"NODE_NOT_FOUND"}`),
	})
	for _, command := range []string{"nodes", "drain"} {
		if r := lookupctl(t, a, command, "--offline"); r.code != 0 || !strings.Contains(r.stdout.String(), "n1:4150") {
			t.Errorf("%s: exit code %d: %s%s", command, r.code, &r.stdout, &r.stderr)
		}
	}
}
