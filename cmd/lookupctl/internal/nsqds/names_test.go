package nsqds

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

func TestMatchNodes(t *testing.T) {
	node := func(address, hostname, remote string, tcp, http int) client.Node {
		p := client.Producer{
			BroadcastAddress: address,
			Hostname:         hostname,
			RemoteAddress:    remote,
			TCPPort:          tcp,
			HTTPPort:         http,
		}
		p.Node = p.NodeName()
		return client.Node{Producer: p}
	}
	nodes := []client.Node{node("a.example", "a", "10.0.0.1:999", 4150, 4151),
		node("::1", "six", "[fe80::1]:9", 4150, 4151),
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
