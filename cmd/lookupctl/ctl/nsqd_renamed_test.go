package ctl

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// serveOn is like serve, but listens on a given port of a simulated machine.
func serveOn(t *testing.T, m *simnet.Machine, port string, r routes) *fake {
	l, err := m.Host().Listen("tcp", ":"+port)
	if err != nil {
		t.Fatal(err)
	}
	return serveAt(t, l, r)
}

// The nsqd has registered as "old", and its address now leads to an nsqd on "new". lookupctl runs on local.
func TestWhoIsAtAnAddressWithAnotherHostname(t *testing.T) {
	const isIt, another, unknown = "", "another nsqd", "cannot tell"
	row := func(address string, tcp, http int, hostname string) string {
		return fmt.Sprintf(`{"broadcast_address":%q,"tcp_port":%d,"http_port":%d,"hostname":%q,`+
			`"sessions":[{"hostname":%[4]q}]}`, address, tcp, http, hostname)
	}
	const ours = "lookup2:4160"
	successor := row("new", 4150, 80, "new")
	unavailable := reply(http.StatusServiceUnavailable, "")
	for name, c := range map[string]struct {
		lookupds, want string
		given, on      string // lookupctl's address and the nsqd's machine, if not lookup1 and box
		member         string // replaces lookup1 in the replica's own addresses
		isNsqlookupd   bool
		listed, silent string // another registered nsqd
		announces      string // the broadcast address in /info, if not the registered one
		listens        int    // the TCP port in /info, if not 4150
		announcedPort  int
		ofNsqd         http.HandlerFunc
		failing        string // a route of the cluster
		failsOnce      bool
	}{
		"a member's name":         {lookupds: "staging:4160 LOOKUP2.:4160"},
		"a name unknown here":     {lookupds: "Hidden.:4160"},
		"a member's IP address":   {lookupds: "10.0.0.3:4160"},
		"its cluster address":     {lookupds: "10.0.0.4:4160"},
		"a shared name":           {lookupds: "all:4160"},
		"another lookupd":         {lookupds: "staging:4160", want: another},
		"an unknown name":         {lookupds: "nowhere:4160 malformed", want: another},
		"no lookupds":             {want: another},
		"another port":            {lookupds: "lookup1:5160 lookup2:5160", want: another},
		"a balancer":              {given: "lb", lookupds: "10.0.0.8:5160"},
		"a balancer on a member":  {given: "lookup1:80", lookupds: "lookup1:5160"},
		"nsqlookupd":              {isNsqlookupd: true, lookupds: "lookup1:5160"},
		"another nsqlookupd":      {isNsqlookupd: true, lookupds: ours, want: another},
		"loopback on a member":    {on: "lookup1", lookupds: "localhost:4160"},
		"no host on a member":     {on: "lookup1", lookupds: ":4160"},
		"a wildcard on a member":  {on: "lookup1", lookupds: "0.0.0.0:4160"},
		"loopback, another port":  {on: "lookup1", lookupds: "localhost:5160", want: another},
		"a developer's own":       {on: "127.0.0.1", lookupds: "127.0.0.1:4160", want: another},
		"the same, with a tunnel": {given: "localhost", on: "127.0.0.1", lookupds: "localhost:4160", want: another},
		"a member on loopback":    {member: "localhost", on: "lookup1", lookupds: "localhost:4160"},
		"the same, a developer":   {member: "localhost", on: "127.0.0.1", lookupds: "localhost:4160", want: another},
		"all on this machine":     {given: "localhost", member: "local", on: "127.0.0.1", lookupds: "localhost:4160"},
		"a local nsqlookupd":      {isNsqlookupd: true, given: "localhost", lookupds: "local:4160"},
		"each its own nsqlookupd": {isNsqlookupd: true, given: "localhost", lookupds: "localhost:4160", want: another},
		"this machine's name":     {member: "10.0.0.1", lookupds: "Local.example:4160"},
		"a name for loopback":     {isNsqlookupd: true, given: "localhost", lookupds: "loop:4160", want: another},
		"a restarted neighbor":    {lookupds: ours, listed: row("box", 4250, 4251, "new")},
		"one on a second address": {lookupds: ours, listed: row("box2", 4150, 4151, "new")},
		"one on another machine":  {lookupds: ours, listed: row("far", 4150, 4151, "far"), announces: "inner"},
		"its successor":           {lookupds: ours, listed: successor, announces: "new", want: another},
		"a silent successor":      {lookupds: ours, silent: successor, announces: "new", want: another},
		"the port's owner":        {lookupds: ours, listed: row("box", 4250, 80, "new"), listens: 4250, want: another},
		"the address's owner":     {lookupds: ours, listed: row("box", 4250, 4151, "new"), want: another},
		"a shared address":        {lookupds: ours, listed: row("box", 4250, 4151, "x")},
		"its renamed owner":       {lookupds: ours, listed: row("box", 4250, 4151, "x"), listens: 4250, want: another},
		"a mapped TCP port":       {lookupds: ours, listed: row("box", 4250, 4251, "x"), listens: 4250},
		"its mapped owner": {lookupds: ours, listed: row("box", 4250, 4151, "x"), announcedPort: 4250,
			want: another},
		"a mapped twin": {lookupds: ours, listed: row("box", 4250, 4151, "old"), listens: 4250,
			announcedPort: 4150},
		"no list of lookupds": {ofNsqd: reply(http.StatusNotFound, ""), want: another},
		"the nsqd fails":      {ofNsqd: unavailable, want: "returned 503"},
		"no status":           {lookupds: ours, failing: "GET /cluster/status", want: unknown},
		"a passing failure":   {lookupds: ours, failing: "GET /nodes", failsOnce: true},
		"no listing":          {lookupds: ours, failing: "GET /nodes", want: unknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			network := simnet.New(1)
			machines := map[string]*simnet.Machine{
				"127.0.0.1": network.Add("local", "10.0.0.1"),
				"lookup1":   network.Add("lookup1", "10.0.0.2"),
				"box":       network.Add("box", "10.0.0.7"),
				"lb":        network.Add("lb", "10.0.0.8"),
			}
			network.SetName("lookup2", "10.0.0.3")
			network.SetName("all", "10.0.0.9", "10.0.0.3")
			network.SetName("staging", "10.0.0.9")
			network.SetName("loop", "127.0.0.1")
			network.SetName("local.example", "127.0.1.1")
			simulatedHosts.Store(t, machines["127.0.0.1"].Host())
			defer simulatedHosts.Delete(t)

			on, member := cmp.Or(c.on, "box"), cmp.Or(c.member, "lookup1")
			nsqd := serveOn(t, machines[on], "4151", routes{
				"GET /stats": stats("9", "0"),
				"GET /info": ok(fmt.Sprintf(`{"hostname":"new","broadcast_address":%q,"tcp_port":%d}`,
					cmp.Or(c.announces, on), cmp.Or(c.listens, 4150))),
				"GET /config/nsqlookupd_tcp_addresses": okJSON(strings.Fields(c.lookupds)),
				"GET /config/broadcast_tcp_port":       okJSON(c.announcedPort),
			})
			listed := strings.TrimSuffix(row(on, 4150, 4151, "old")+","+c.listed, ",")
			cluster := routes{
				"GET /nodes":           ok(`{"producers":[` + listed + `]}`),
				"POST /producer/drain": ok(`{"message":"DRAINED"}`),
			}
			if !c.isNsqlookupd {
				// The drain of the neighbor lets this one be drained alone.
				cluster["GET /cluster/nsqds"] = ok(`{"nsqds":[` + c.silent + `],"drained":[{"producer":"box:4250"}]}`)
				cluster["GET /cluster/status"] = okJSON(api.Status{
					Addresses: api.Addresses{TCP: member + ":4160", HTTP: member + ":4161"},
					Members: []api.Member{
						{Addresses: api.Addresses{TCP: ours}},
						{Addresses: api.Addresses{TCP: "hidden:4160", Cluster: "10.0.0.4:4162"}},
						{Name: "down"},
					},
				})
			}
			if c.ofNsqd != nil {
				nsqd.set("GET /config/nsqlookupd_tcp_addresses", c.ofNsqd)
			}
			cluster["GET /nodes?consistency=linearizable"] = cluster["GET /nodes"]
			failure := unavailable
			if c.failsOnce {
				failure = inOrder(unavailable, cluster[c.failing])
			}
			cluster[c.failing] = failure
			serveOn(t, machines["lookup1"], "80", cluster)
			for _, m := range machines {
				serveOn(t, m, "4161", cluster)
			}
			r := (&run{}).do(t, "--addr", cmp.Or(c.given, "lookup1"), "drain", "--wait", on+":4150")
			if (r.code == 0) != (c.want == isIt) || !strings.Contains(r.stderr.String(), c.want) {
				t.Errorf("%s: exit code %d\n%s", name, r.code, &r.stderr)
			}
		})
	}
}

func TestRenamedMachineIsEnrolled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newEnrollSite(t, "r1:1")
		s.setMembers("c1", "r1:1", "r2:1")
		s.nsqd.set("GET /info", ok(`{"broadcast_address":"n1","tcp_port":4150,"hostname":"new"}`))
		if r := lookupctl(t, s.replica, "enroll", "--all"); r.code != 0 {
			t.Errorf("exit code %d, %s", r.code, &r.stderr)
		}
		s.wantAddresses("r1:1 r2:1")
		// A manual run checks each nsqd twice.
		reads := slices.DeleteFunc(s.replica.asked("GET"), func(uri string) bool { return uri != "/nodes" })
		if len(reads) != 1 {
			t.Errorf("the cluster's side was read %d times", len(reads))
		}
	})
}
