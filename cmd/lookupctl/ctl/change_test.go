package ctl

import (
	"strings"
	"testing"
)

// forChange returns the error of a change that was refused because there is no leader.
func forChange(text, path string) string {
	look := map[string]string{"/topic/create": "topics", "/topic/delete": "topics", "/topic/tombstone": "nodes",
		"/channel/create": "channels TOPIC", "/channel/delete": "channels TOPIC"}[path]
	if !strings.HasSuffix(text, "'lookupctl members'") || look == "" {
		return text
	}
	return text + "; the change may still be applied; check with 'lookupctl " + look + "' before retrying"
}

func TestNotCommitted(t *testing.T) {
	for args, look := range map[string]string{
		"topic create t":     "the change may still be applied; check with 'lookupctl topics'",
		"channel create t c": "the change may still be applied; check with 'lookupctl channels TOPIC'",
		"remove r3":          "the change may still be applied; check with 'lookupctl status'"} {
		a := serve(t, routes{asks()[args]: reply(503, `{"message":"NOT_COMMITTED"}`)})
		lookupctl(t, a, strings.Fields(args)...).want(t, 1, "",
			"lookupctl: http://a returned NOT_COMMITTED: the change was not committed in time; "+look+" before retrying\n")
	}
}

func TestWhatIsNotThere(t *testing.T) {
	a := serve(t, routes{
		"GET /topics": ok(`{"topics":["t","u"]}`),
		"GET /channels?consistency=linearizable&topic=t": ok(`{"channels":["x"]}`),
		"GET /channels":         ok(`{"channels":[]}`),
		"GET /nodes":            ok(nodesJSON),
		"POST /topic/delete":    ok(""),
		"POST /topic/tombstone": ok(""),
		"POST /channel/delete":  ok(""),
	})
	for args, want := range map[string]string{
		"topic delete nope":          "topic nope does not exist; topics: t, u",
		"channel delete t nope":      "topic t has no channel nope; its channels: x",
		"channel delete u x":         "topic u has no channels",
		"channel delete nope x":      "topic nope does not exist; topics: t, u",
		"topic tombstone t1 n1:4151": "nsqd n1:4151 does not have topic t1; nsqds that have it: n2:4151",
		"topic tombstone t1 n2:9":    "nsqd n2:9 does not have topic t1; nsqds that have it: n2:4151",
		"topic tombstone nope n2":    "topic nope does not exist; topics: t, u",
		"topic tombstone u n2":       "no nsqd has topic u",
	} {
		code := 1
		if strings.HasPrefix(args, "topic") { // clean-up scripts run twice
			code, want = 0, "warning: "+want
		}
		lookupctl(t, a, strings.Fields(args)...).want(t, code, "", "lookupctl: "+want+"\n")
	}
	lookupctl(t, a, "-o", "json", "topic", "tombstone", "u", "n2").want(t, 0,
		`{"done":"tombstoned","topic":"u","channel":"","node":"n2"}`+"\n",
		"lookupctl: warning: no nsqd has topic u\n")
	if calls := a.asked("POST"); len(calls) > 0 {
		t.Errorf("asked for %q", calls)
	}
	lookupctl(t, a, "topic", "delete", "t").want(t, 0, "deleted topic t\n", "")
	lookupctl(t, a, "channel", "delete", "t", "x").want(t, 0, "deleted channel x of topic t\n", "")
	lookupctl(t, a, "topic", "tombstone", "t1", "n2:4150").want(t, 0, "tombstoned n2:4151 for topic t1\n", "")
}

func TestWaysToWriteANode(t *testing.T) {
	node := func(address, hostname, remote string, tcp, http int) Node {
		p := Producer{
			BroadcastAddress: address,
			Hostname:         hostname,
			RemoteAddress:    remote,
			TCPPort:          tcp,
			HTTPPort:         http,
		}
		p.Node = p.node()
		return Node{Producer: p}
	}
	nodes := []Node{node("a.example", "a", "10.0.0.1:999", 4150, 4151), node("::1", "six", "[fe80::1]:9", 4150, 4151),
		node("two", "two", "10.0.0.2:1", 4150, 4151), node("two", "two", "10.0.0.2:2", 5150, 4150)}
	for name, want := range map[string]string{
		"a.example:4151": "a.example:4151", "a.example:4150": "a.example:4151", "a.example": "a.example:4151",
		"A.Example": "a.example:4151", "http://a.example:4151/": "a.example:4151", "a": "a.example:4151",
		"10.0.0.1:4150": "a.example:4151", "10.0.0.1": "a.example:4151",
		"[::1]:4151": "::1:4151", "[::1]:4150": "::1:4151", "::1:4151": "::1:4151", "::1": "::1:4151",
		"[0:0:0:0:0:0:0:1]:4151": "::1:4151", "[::1]": "::1:4151",
		"two:4150": "two:4150", "two:5150": "two:4150", "two": "two:4150 two:4151",
		"a.example:999": "", "b": "", "": "",
	} {
		if got := strings.Join(matchNodes(nodes, name), " "); got != want {
			t.Errorf("%q means %q, want %q", name, got, want)
		}
	}
}

func TestDeletingWhatNsqdsHaveWarns(t *testing.T) {
	a := serve(t, routes{
		"GET /topics":          ok(`{"topics":["t1"]}`),
		"GET /channels":        ok(`{"channels":["held","free"]}`),
		"GET /nodes":           ok(nodesJSON), // n2 has t1, and is tombstoned for it
		"GET /debug":           ok(`{"channel:t1:held":[{"broadcast_address":"::1","http_port":4151}]}`),
		"POST /topic/delete":   ok(""),
		"POST /channel/delete": ok(""),
	})
	const effect = "but other nsqds no longer create it with the topic"
	const advice = "\n  to undo: lookupctl snapshot restore BACKUP, or restart the nsqds\n" +
		"  to delete it and its messages, run for each nsqd: curl -X POST "
	lookupctl(t, a, "topic", "delete", "t1").want(t, 0, "deleted topic t1\n",
		"lookupctl: warning: topic t1 still exists on n2:4151, but consumers no longer find its messages"+
			advice+"'http://n2:4151/topic/delete?topic=t1'\n")
	lookupctl(t, a, "channel", "delete", "t1", "held").want(t, 0, "deleted channel held of topic t1\n",
		"lookupctl: warning: channel held still exists on [::1]:4151, "+effect+
			advice+"'http://[::1]:4151/channel/delete?channel=held&topic=t1'\n")
	lookupctl(t, a, "channel", "delete", "t1", "free").want(t, 0, "deleted channel free of topic t1\n", "")

	a.set("GET /debug", reply(403, `{"message":"FORBIDDEN"}`))
	lookupctl(t, a, "channel", "delete", "t1", "free").want(t, 0, "deleted channel free of topic t1\n",
		"lookupctl: warning: channel free may still exist on n2:4151, "+effect+
			advice+"'http://n2:4151/channel/delete?channel=free&topic=t1'\n")
}
