package nsqds

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestFind(t *testing.T) {
	nsqd := func(address, hostname, remote string, tcp, http int) Nsqd {
		p := client.Producer{
			BroadcastAddress: address,
			Hostname:         hostname,
			RemoteAddress:    remote,
			TCPPort:          tcp,
			HTTPPort:         http,
		}
		p.Node = p.NodeName()
		return Nsqd{Producer: p}
	}
	all := []Nsqd{
		nsqd("a.example", "a", "10.0.0.1:999", 4150, 4151),
		nsqd("::1", "six", "[fe80::1]:9", 4150, 4151),
		nsqd("two", "two", "10.0.0.2:1", 4150, 4151),
		nsqd("two", "two", "10.0.0.2:2", 5150, 4150),
		nsqd("outer", "x", "10.0.0.3:1", 6150, 4151),
		nsqd("outer", "y", "10.0.0.4:1", 7150, 4151),
		nsqd("nameless", "", "", 4150, 4151),
	}
	for want, names := range map[string][]string{
		"a.example:4150": {"a.example:4151", "a.example:4150", "a.example", "A.Example", "http://a.example:4151/", "a",
			"10.0.0.1:4150", "10.0.0.1"},
		"::1:4150":   {"[::1]:4151", "[::1]:4150", "::1:4151", "::1", "[0:0:0:0:0:0:0:1]:4151", "[::1]", "::1:4150"},
		"two:4150":   {"two:4151"},
		"two:5150":   {"two:5150"},
		"outer:7150": {"outer:7150", "y"},
		"several":    {"two", "two:4150", "outer", "outer:4151"},
		"none":       {"a.example:999", "b", ""},
	} {
		for _, name := range names {
			got := "none"
			if n, err := find(all, name); err != nil {
				got = "several"
			} else if n != nil {
				got = n.DisplayName()
			}
			if got != want {
				t.Errorf("%q means %s, want %s", name, got, want)
			}
		}
	}
}

func TestAnnounced(t *testing.T) {
	session := func(host, remote, hostname string) api.Nsqd {
		return api.Nsqd{BroadcastAddress: host, TCPPort: 1, HTTPPort: 2,
			Sessions: []api.Session{{RemoteAddress: remote, Hostname: hostname}}}
	}
	registered := []api.Nsqd{
		session("a", "nat:1", "x"), session("b", "nat:1", "y"), session("c", "", "x"),
		session("d", "nat:2", "x"), session("d", "nat:2", "x"), // /debug has a row for each connection.
		session("e", "nat:3", "x"), session("f", "nat:3", "x"),
	}
	for remote, want := range map[string]string{"nat:1": "a:2", "nat:2": "d:2", "nat:3": "outer", "": "outer"} {
		listed := client.Producer{Node: "outer", RemoteAddress: remote, Hostname: "x"}
		if got := IndexConnections(registered).Announced(listed).Node; got != want {
			t.Errorf("the nsqd that connects from %q has announced %s, want %s", remote, got, want)
		}
	}
}
