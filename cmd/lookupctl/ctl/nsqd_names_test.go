package ctl

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestMatchNodes(t *testing.T) {
	node := func(address, hostname, remote string, tcp, http int) Node {
		p := Producer{
			BroadcastAddress: address,
			Hostname:         hostname,
			RemoteAddress:    remote,
			TCPPort:          tcp,
			HTTPPort:         http,
		}
		p.Node = p.NodeName()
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
		"::1:4150": "::1:4151",
		"two:4150": "two:4150", "two:5150": "two:4150", "two": "two:4150 two:4151",
		"a.example:999": "", "b": "", "": "",
	} {
		if got := strings.Join(matchNodes(nodes, name), " "); got != want {
			t.Errorf("%q means %q, want %q", name, got, want)
		}
	}
}

// A name copied from the output of one command works as the argument of another.
func TestDisplayedNamesAreAccepted(t *testing.T) {
	a := serve(t, routes{
		"GET /nodes": ok(`{"producers":[
			{"broadcast_address":"n1","tcp_port":4150,"http_port":8080,"topics":["t"]},
			{"broadcast_address":"fd00::1","tcp_port":4150,"http_port":8080,"topics":["t"]}]}`),
		"POST /producer/drain":  ok(""),
		"POST /topic/tombstone": ok(""),
	})
	table := lookupctl(t, a, "nodes").stdout.String()
	for name, node := range map[string]string{"n1:4150": "n1:8080", "fd00::1:4150": "fd00::1:8080"} {
		if !strings.Contains(table, "\n"+name+" ") {
			t.Errorf("%s is not in\n%s", name, table)
		}
		for _, arg := range []string{name, node} {
			for _, command := range [][]string{{"drain", arg}, {"topic", "tombstone", "t", arg}} {
				out := lookupctl(t, a, command...).stdout.String()
				posts := a.asked(http.MethodPost)
				if !strings.Contains(out, name) || !strings.Contains(posts[len(posts)-1], url.QueryEscape(node)) {
					t.Errorf("%q printed %q after %q", command, out, posts)
				}
			}
		}
	}
}
