package ctl

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// If lookupctl cannot call an nsqd, it waits for the replicas, but only for what they say is owed.
func TestFailedStepWaitsForTheReplicas(t *testing.T) {
	const (
		owed    = `{"topic":"t","missing":["a"],"owed":["a"],"has_channel":true}`
		notOwed = `{"topic":"t","missing":["a"],"has_channel":true}`
		timeout = 10 * time.Second
	)
	for name, c := range map[string]struct {
		gap, later string
		hasLeft    bool
		code       int
		took       time.Duration
	}{
		"created":        {gap: owed, took: 3 * time.Second},
		"never created":  {gap: owed, later: owed, code: 1, took: timeout},
		"not owed":       {gap: notOwed, code: 1},
		"dropped":        {gap: owed, later: notOwed, code: 1, took: 3 * time.Second},
		"the nsqd stops": {gap: owed, hasLeft: true, code: 1, took: 3 * time.Second},
	} {
		inBubble(t, func(t *testing.T) {
			nsqd := strings.TrimPrefix(dead(t), "http://")
			a, later := replicaOf(t, nsqd, c.gap), replicaOf(t, nsqd, c.later)
			if c.hasLeft {
				later.set("GET /nodes", ok(`{"producers":[]}`))
			}
			either, both := lasting(3*time.Second, a.ServeHTTP, later.ServeHTTP), routes{}
			for route := range a.routes {
				both[route] = either
			}
			front := serve(t, both)
			began := time.Now()
			r := &run{settings: func(s *settings) { s.pollEvery = 100 * time.Millisecond }}
			r.do(t, "--addr", front.URL, "channel", "create", "t", "a")
			out, took := r.stderr.String(), time.Since(began).Truncate(time.Second)
			if r.code != c.code || took != c.took || strings.Contains(out, "warning") != (c.code != 0) {
				t.Errorf("%s: exit code %d after %s\n%s", name, r.code, took, out)
			}
		})
	}
}

func TestEveryFailedNsqdIsNamed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, port, _ := strings.Cut(strings.TrimPrefix(dead(t), "http://"), ":")
		var rows []string
		for _, tcpPort := range []string{"1", "2", "3"} {
			rows = append(rows, `{"broadcast_address":"127.0.0.1","tcp_port":`+tcpPort+`,"http_port":`+port+
				`,"topics":[`+lacksAll+`]}`)
		}
		a := oldReplicaOf(t, "n1:4151")
		a.set(missingRoute, ok(`{"nsqds":[`+strings.Join(rows, ",")+`]}`))
		r := lookupctl(t, a, "channel", "create", "t", "a")
		if !strings.Contains(r.stderr.String(), "nsqds 127.0.0.1:1, 127.0.0.1:2, 127.0.0.1:3 did not get") {
			t.Errorf("exit code %d\n%s", r.code, &r.stderr)
		}
	})
}

func TestDroppedChannelSharesNoBacklog(t *testing.T) {
	nsqd := nsqdWith(t, backlogged)
	a := replicaOf(t, nsqd.host(), `{"topic":"t","missing":["a","b","c"],"dropped":["b"]}`)
	if r := lookupctl(t, a, "channel", "create", "t", "a"); r.code != 0 || steps(nsqd) != "pause a c unpause" {
		t.Errorf("exit code %d after %q\n%s", r.code, steps(nsqd), &r.stderr)
	}
}

func TestChannelsShowsDeclarationsOnATerminal(t *testing.T) {
	a := serve(t, routes{
		"GET /channels": ok(`{"channels":["a","b"]}`),
		"GET /cluster/channels?topic=t": ok(`{"channels":[{"channel":"a","declaration":"declared","nsqds":2},` +
			`{"channel":"b","declaration":"suspended","nsqds":1,"dropped_by":["n1:4150"],"dropped_by_more":true}]}`),
	})
	onTerminal := func() *run {
		return (&run{settings: func(s *settings) { s.width = 80 }}).do(t, "--addr", a.URL, "channels", "t")
	}
	onTerminal().want(t, 0, `CHANNEL  DECLARATION  NSQDS  DELETED ON
a        declared     2      -
b        suspended    1      n1:4150, others
`, "")
	lookupctl(t, a, "channels", "t").want(t, 0, "a\nb\n", "")
	a.set("GET /cluster/channels?topic=t", reply(http.StatusNotFound, `{"message":"NOT_FOUND"}`))
	onTerminal().want(t, 0, "a\nb\n", "")
}
