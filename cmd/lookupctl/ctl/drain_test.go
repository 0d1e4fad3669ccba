package ctl

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

const drainedJSON = `{"nsqds":[{"broadcast_address":"no-sessions"}],` +
	`"drained":[{"node":"n2:4151","producer":"n2:4150","reason":"old disk"},` +
	`{"node":"gone:4151","producer":"gone:4150","reason":""}]}`

func TestDrain(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes":           ok(nodesJSON),
		"GET /cluster/nsqds":   ok(drainedJSON),
		"POST /producer/drain": ok(`{"message":"DRAINED"}`),
		"POST /producer/drain?node=n2%3A4151": reply(http.StatusConflict,
			`{"message":"REFUSED","reason":"upgrade every replica first"}`),
	})
	for _, c := range []struct {
		args           []string
		call           string
		code           int
		stdout, stderr string
	}{
		{[]string{"drain", "n1", "--reason", "new disk"}, "/producer/drain?node=n1%3A4151&reason=new+disk", 0,
			"drained n1:4150; 'lookupctl drain n1:4150 --wait' returns when it is safe to stop\n", ""},
		{[]string{"-o", "json", "drain", "n1:4150"}, "/producer/drain?node=n1%3A4151", 0,
			`{"node":"n1:4151","drained":true,"retired":false,"empty":false}` + "\n", ""},
		{[]string{"drain", "--undo", "gone"}, "/producer/drain?node=gone%3A4151&undo=true", 0,
			"gone:4150 is no longer drained\n", ""},
		{[]string{"drain", "--undo", "gone:4150"}, "/producer/drain?node=gone%3A4151&undo=true", 0,
			"gone:4150 is no longer drained\n", ""},
		{[]string{"drain", "n2"}, "/producer/drain?node=n2%3A4151", 1, "",
			"lookupctl: http://a returned REFUSED: upgrade every replica first\n"},
		{[]string{"drain", "n3"}, "", 1, "", "lookupctl: unknown nsqd n3; nsqds: gone:4150, n1:4150, n2:4150\n"},
		{[]string{"drain", "n1", "--undo", "--wait"}, "", 2, "",
			"lookupctl: --undo cannot be combined with --wait or --reason; see 'lookupctl drain --help'\n"},
		{[]string{"drain", "n1", "--undo", "--reason", "x"}, "", 2, "",
			"lookupctl: --undo cannot be combined with --wait or --reason; see 'lookupctl drain --help'\n"},
	} {
		before := len(a.asked(http.MethodPost))
		lookupctl(t, a, c.args...).want(t, c.code, c.stdout, c.stderr)
		if calls := a.asked(http.MethodPost)[before:]; strings.Join(calls, " ") != c.call {
			t.Errorf("%q posted %q, want %q", c.args, calls, c.call)
		}
	}
}

func TestDrainWarnsIfNoNsqdIsLeft(t *testing.T) {
	const none = `{"publishers":[]}`
	for name, c := range map[string]struct {
		publishers http.HandlerFunc
		flag       string
		warns      bool
	}{
		"none is left":            {ok(none), "--reason=x", true},
		"one is left":             {ok(`{"publishers":[{"broadcast_address":"n2"}]}`), "--reason=x", false},
		"the drain ends":          {ok(none), "--undo", false},
		"the list is forbidden":   {reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`), "--reason=x", false},
		"the response is no list": {ok(`{"message":"OK"}`), "--reason=x", false},
	} {
		a := serve(t, routes{
			"GET /nodes":           ok(nodesJSON),
			"GET /publishers":      c.publishers,
			"POST /producer/drain": ok(`{"message":"DRAINED"}`),
		})
		r := lookupctl(t, a, "drain", "n1", c.flag)
		stderr := r.stderr.String()
		if r.code != 0 || strings.Contains(stderr, "warning: no nsqd is left") != c.warns || (stderr != "") != c.warns {
			t.Errorf("%s: exit code %d, stderr %q", name, r.code, stderr)
		}
	}
}

// An nsqd can announce any address, and operators paste the suggested command into a shell.
func TestDrainQuotesTheSuggestedAddress(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes": ok(`{"producers":[` +
			`{"broadcast_address":"$(hostname)","hostname":"n1","tcp_port":4150,"http_port":4151}]}`),
		"POST /producer/drain": ok(`{"message":"DRAINED"}`),
	})
	if r := lookupctl(t, a, "drain", "n1"); !strings.Contains(r.stdout.String(), "drain '$(hostname):4150' --wait") {
		t.Errorf("output: %s%s", &r.stdout, &r.stderr)
	}
}

// Exit code 141 promises that nothing was changed.
func TestDrainIntoAClosedPipe(t *testing.T) {
	a := serve(t, routes{"GET /nodes": ok(nodesJSON), "POST /producer/drain": ok(`{"message":"DRAINED"}`)})
	args := []string{"--addr", a.URL, "drain", "n1"}
	if code := Run(t.Context(), args, nil, nil, closedPipe{}, io.Discard); code != 1 {
		t.Errorf("exit code %d after %q", code, a.asked(http.MethodPost))
	}
}

// stats returns an nsqd /stats handler with the given received and remaining message counts.
func stats(received, left string) http.HandlerFunc {
	return ok(`{"topics":[{"topic_name":"orders","depth":0,"message_count":` + received +
		`,"channels":[{"channel_name":"c","depth":` + left + `,"client_count":1}]}]}`)
}

// drainAndWait runs the command against a replica that knows one nsqd.
func drainAndWait(ctx context.Context, t *testing.T, nsqd *fake, more ...string) *run {
	host, port, _ := strings.Cut(nsqd.host(), ":")
	a := serve(t, routes{
		"GET /nodes": ok(`{"producers":[{"broadcast_address":"` + host +
			`","tcp_port":4150,"http_port":` + port + `,"topics":[],"tombstones":[]}]}`),
		"GET /cluster/nsqds":   ok(`{"nsqds":[],"drained":[]}`),
		"POST /producer/drain": ok(`{"message":"DRAINED"}`),
	})
	r := &run{
		ctx:      ctx,
		names:    []string{nsqd.host(), "n:4151", host + ":4150", "n:4150", a.host(), "a"},
		settings: func(s *settings) { s.progressEvery = time.Millisecond },
	}
	return r.do(t, append([]string{"--addr", a.URL, "drain", nsqd.host(), "--wait"}, more...)...)
}

func TestDrainWaits(t *testing.T) { inBubble(t, testDrainWaits) }

func testDrainWaits(t *testing.T) {
	start := time.Now()
	nsqd := serve(t, routes{"GET /stats": inOrder(stats("9", "5"), stats("9", "5"), stats("10", "6"),
		stats("10", "2"), reply(http.StatusInternalServerError, ""), stats("10", "0"), stats("11", "0"))})
	drainAndWait(t.Context(), t, nsqd, "--timeout", "2s").want(t, 0,
		"n:4150 has no messages left and is safe to stop\n",
		`n:4150: 5 left: orders 5
n:4150: 6 left: orders 6; still receiving messages; check that publishers use /publishers
n:4150: 2 left: orders 2
n:4150: nsqd n:4151 returned 500 Internal Server Error; retrying
n:4150: empty, but still receiving messages; check that publishers use /publishers
`)
	// The last message arrives before the seventh poll, and three quiet seconds must follow.
	if took := time.Since(start).Round(time.Second); took != 9*time.Second {
		t.Errorf("safe to stop after %s", took)
	}
	for _, call := range nsqd.asked(http.MethodGet) {
		if !strings.Contains(call, "format=json") {
			t.Errorf("asked %s", call)
		}
	}
}

func TestDrainGivesUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		nsqd := serve(t, routes{"GET /stats": reply(http.StatusForbidden, "")})
		r := drainAndWait(t.Context(), t, nsqd, "--timeout", "300ms")
		if last := r.stderr.String(); r.code != 1 ||
			!strings.Contains(last, "is drained, but its remaining messages cannot be counted") {
			t.Errorf("exit code %d: %s", r.code, last)
		}
	})
}

// Interrupting --wait must not suggest that the drain itself is in doubt.
func TestDrainIsInterrupted(t *testing.T) {
	nsqd := serve(t, routes{"GET /stats": stats("9", "5")})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan *run)
	go func() { done <- drainAndWait(ctx, t, nsqd) }()
	eventually.True(t, patience, "a look at the nsqd", func() error {
		if len(nsqd.asked(http.MethodGet)) == 0 {
			return context.DeadlineExceeded
		}
		return nil
	})
	cancel()
	if r := <-done; r.code != 1 || !strings.HasSuffix(r.stderr.String(), "lookupctl: interrupted\n") {
		t.Errorf("exit code %d: %s", r.code, r.stderr.String())
	}
}

// The empty nsqd at the HTTP address says nothing about the one that was drained.
func TestDrainCountsOnlyTheNamedNsqd(t *testing.T) {
	for _, c := range []struct {
		info, neighbor string
		code           int
	}{
		{`{"hostname":"y","tcp_port":4150}`, "x", 0},
		{`{"hostname":"x","tcp_port":7150}`, "x", 1},
		{`{"hostname":"y","tcp_port":7150}`, "y", 0},
		{`{"hostname":"y","tcp_port":6150}`, "y", 1},
		{`{"hostname":"y","tcp_port":6150}`, "alone", 1}, // The named nsqd is drained, and has disconnected.
	} {
		inBubble(t, func(t *testing.T) {
			nsqd := serve(t, routes{"GET /stats": stats("9", "0"), "GET /info": ok(c.info)})
			row := `{"broadcast_address":"127.0.0.1","http_port":` + strings.TrimPrefix(nsqd.host(), "127.0.0.1:")
			a := serve(t, routes{
				"GET /nodes": ok(`{"producers":[` + row + `,"tcp_port":6150,"hostname":"` + c.neighbor + `"},` +
					row + `,"tcp_port":7150,"hostname":"y"}]}`),
				"GET /cluster/nsqds":   ok(`{"nsqds":[],"drained":[{"producer":"127.0.0.1:6150"}]}`),
				"POST /producer/drain": ok(`{"message":"DRAINED"}`),
			})
			if c.neighbor == "alone" {
				a.set("GET /nodes", ok(`{"producers":[`+row+`,"tcp_port":6150}]}`))
				a.set("GET /cluster/nsqds", ok(`{"nsqds":[],"drained":[{"producer":"127.0.0.1:6150"},`+
					`{"producer":"127.0.0.1:7150","node":"`+nsqd.host()+`"}]}`))
			}
			r := lookupctl(t, a, "drain", "--wait", "127.0.0.1:7150", "--timeout", "500ms") // The wait is longer.
			if r.code != c.code || strings.Contains(r.stderr.String(), "another nsqd") != (c.code == 1) {
				t.Errorf("%+v: exit code %d\n%s%s", c, r.code, &r.stdout, &r.stderr)
			}
		})
	}
}

func TestUndoKeepsAnNsqdThatLacksChannelsDrained(t *testing.T) {
	const neighbor = `{"nsqds":[{"broadcast_address":"n1","tcp_port":5150,"http_port":5151,"topics":[` +
		lacksAll + `]}]}`
	const unchecked = "stays drained, because its channels cannot be checked"
	for name, c := range map[string]struct {
		routes  routes
		refusal string
	}{
		"it lacks two":           {nil, "n1:4150 lacks these channels of topic t: a, b\n"},
		"its neighbor does":      {routes{missingRoute: ok(neighbor)}, ""},
		"it is not drained":      {routes{"GET /cluster/nsqds": ok(`{"nsqds":[]}`)}, ""},
		"it has stopped":         {routes{"GET /nodes": ok(`{"producers":[]}`)}, ""},
		"without the route":      {routes{missingRoute: nil}, unchecked},
		"the token cannot read":  {routes{"GET /nodes": unauthorized}, unchecked},
		"some topics are hidden": {routes{missingRoute: filtered(ok(neighbor))}, unchecked},
		"the replica hangs":      {routes{"GET /topics": hang}, unchecked},
	} {
		inBubble(t, func(t *testing.T) {
			a := withDrainedNsqd(replicaOf(t, "n1:4151", lacksAll))
			for route, h := range c.routes {
				a.set(route, h)
			}
			r, ends := lookupctl(t, a, "drain", "n1", "--undo"), c.refusal == ""
			if (r.code == 0) != ends || (len(a.asked("POST")) == 1) != ends ||
				!strings.Contains(r.stderr.String(), c.refusal) {
				t.Errorf("%s: exit code %d after %q: %s", name, r.code, a.asked("POST"), &r.stderr)
			}
			if r := lookupctl(t, a, "drain", "n1", "--undo", "--force"); r.code != 0 || len(a.asked("POST")) == 0 {
				t.Errorf("%s, with --force: exit code %d, %s", name, r.code, &r.stderr)
			}
		})
	}
}

// withDrainedNsqd makes a replica list n1 as drained, and accept the end of that drain.
func withDrainedNsqd(a *fake) *fake {
	a.set("GET /cluster/nsqds", ok(`{"nsqds":[],"drained":[{"node":"n1:4151","producer":"n1:4150"}]}`))
	a.set("POST /producer/drain", ok(`{"message":"UNDRAINED"}`))
	return a
}

func TestWaitFailsOnlyIfTheDrainHasEnded(t *testing.T) {
	const row = `{"broadcast_address":"127.0.0.1","tcp_port":4150,"http_port":4151}`
	listed := ok(`{"publishers":[` + row + `]}`)
	neighbor := ok(`{"publishers":[{"broadcast_address":"127.0.0.1","tcp_port":5150,"http_port":5151}]}`)
	noLeader := reply(http.StatusServiceUnavailable, `{"message":"NO_LEADER"}`)
	for name, c := range map[string]struct {
		left       string
		publishers http.HandlerFunc
		fails      bool
	}{
		"undone at the last moment": {"0", inOrder(neighbor, listed), true},
		"undone, and never empty":   {"5", inOrder(neighbor, noLeader, listed), true},
		"still drained":             {"0", neighbor, false},
		"no quorum":                 {"0", noLeader, false},
		"the replica hangs":         {"0", hang, false},
		"the token has expired":     {"0", unauthorized, false},
		"a proxy responds":          {"0", ok(`{}`), false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				l, err := hostOf(t).Listen("tcp", "127.0.0.1:4151")
				if err != nil {
					t.Fatal(err)
				}
				serveAt(t, l, routes{"GET /stats": stats("9", c.left)})
				replica := routes{
					"GET /nodes":           ok(`{"producers":[` + row + `]}`),
					"POST /producer/drain": ok(`{"message":"DRAINED"}`),
					"GET /publishers?consistency=linearizable": c.publishers,
					// The replica lags, so its local reads show no drain.
					"GET /publishers":    listed,
					"GET /cluster/nsqds": ok(`{"nsqds":[` + row + `],"drained":[]}`),
				}
				addrs := serve(t, replica).URL + "," + serve(t, replica).URL
				// This allows one request timeout, however many replicas hang.
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				r := (&run{ctx: ctx}).do(t, "--addr", addrs, "drain", "127.0.0.1:4150", "--wait")
				if !c.fails {
					r.want(t, 0, "127.0.0.1:4150 has no messages left and is safe to stop\n", "")
				} else if r.code != 1 || r.stdout.String() != "" ||
					!strings.Contains(r.stderr.String(), "127.0.0.1:4150 is no longer drained") {
					t.Errorf("exit code %d\n%s%s", r.code, &r.stdout, &r.stderr)
				}
			})
		})
	}
}

// The nsqd is quiet after 3 s, and each check that the drain has not ended then takes 10 s.
func TestWaitLooksAgainAfterASlowCheck(t *testing.T) {
	empty, broken := stats("9", "0"), reply(http.StatusInternalServerError, "")
	for name, c := range map[string]struct {
		meanwhile http.HandlerFunc // the nsqd's response from the middle of the first check on
		stderr    string
		took      time.Duration
	}{
		"nothing arrives":      {empty, "", 13 * time.Second},
		"messages arrive":      {inOrder(stats("14", "5"), stats("14", "0")), "5 left", 27 * time.Second},
		"messages pass by":     {stats("14", "0"), "empty, but still receiving", 26 * time.Second},
		"the first look fails": {inOrder(broken, empty), "retrying", 14 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				nsqd := serve(t, routes{"GET /stats": lasting(8*time.Second, empty, c.meanwhile)})
				a := replicaOf(t, nsqd.host(), "")
				a.set("POST /producer/drain", ok(`{"message":"DRAINED"}`))
				a.set("GET /publishers?consistency=linearizable", hang)
				start := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				r := (&run{ctx: ctx}).do(t, "--addr", a.URL, "drain", nsqd.host(), "--wait")
				took := time.Since(start).Round(time.Second)
				if r.code != 0 || took != c.took || !strings.Contains(r.stderr.String(), c.stderr) {
					t.Errorf("exit code %d after %s\n%s", r.code, took, &r.stderr)
				}
			})
		})
	}
}
