package ctl

import (
	"net/http"
	"strings"
	"testing"
)

const (
	producersJSON = `"producers":[` +
		`{"remote_address":"10.0.0.2:5","hostname":"n2","broadcast_address":"n2","tcp_port":4150,"http_port":4151,"version":"1.3.0"},` +
		`{"remote_address":"10.0.0.1:5","hostname":"n1","broadcast_address":"n1","tcp_port":4150,"http_port":4151,"version":"1.3.0","topology_zone":"z","topology_region":"r"}]`
	nodesJSON = `{"producers":[` +
		`{"remote_address":"10.0.0.2:5","hostname":"n2","broadcast_address":"n2","tcp_port":4150,"http_port":4151,"version":"1.3.0","tombstones":[false,true],"topics":["t2","t1"]},` +
		`{"remote_address":"10.0.0.1:5","hostname":"n1","broadcast_address":"n1","tcp_port":4150,"http_port":4151,"version":"1.3.0","tombstones":[],"topics":[]}]}`
)

func TestReads(t *testing.T) {
	a := serve(t, routes{
		"GET /topics":            ok(`{"topics":["b","a#ephemeral"]}`),
		"GET /channels?topic=t":  ok(`{"channels":["y","x"]}`),
		"GET /channels?topic=t0": ok(`{"channels":[]}`),
		"GET /lookup?topic=t":    ok(`{"channels":["y","x"],` + producersJSON + `}`),
		"GET /lookup?topic=t0":   ok(`{"channels":[],"producers":[]}`),
		"GET /lookup":            reply(http.StatusNotFound, `{"message":"TOPIC_NOT_FOUND"}`),
		"GET /nodes":             ok(nodesJSON),
	})
	for _, c := range []struct {
		args           []string
		code           int
		stdout, stderr string
	}{
		{[]string{"topics"}, 0, "a#ephemeral\nb\n", ""},
		{[]string{"-o", "json", "topics"}, 0, `{"topics":["a#ephemeral","b"]}` + "\n", ""},
		{[]string{"channels", "t"}, 0, "x\ny\n", ""},
		{[]string{"channels", "t", "-o", "json"}, 0, `{"topic":"t","channels":["x","y"]}` + "\n", ""},
		{[]string{"channels", "t0"}, 0, "", ""},
		{[]string{"-o", "json", "channels", "t0"}, 0, `{"topic":"t0","channels":[]}` + "\n", ""},
		{[]string{"lookup", "t"}, 0, `Topic     t
Channels  x, y

NODE     TCP PORT  HOSTNAME  VERSION  ZONE  REGION  REMOTE ADDRESS
n1:4151  4150      n1        1.3.0    z     r       10.0.0.1:5
n2:4151  4150      n2        1.3.0    -     -       10.0.0.2:5
`, ""},
		{[]string{"-o", "json", "lookup", "t0"}, 0, `{"topic":"t0","channels":[],"producers":[]}` + "\n", ""},
		{[]string{"lookup", "nope"}, 1, "",
			"lookupctl: http://a returned TOPIC_NOT_FOUND: list the topics with 'lookupctl topics'\n"},
		{[]string{"nodes"}, 0, `NODE     TCP PORT  HOSTNAME  VERSION  ZONE  REGION  REMOTE ADDRESS  TOPICS
n1:4151  4150      n1        1.3.0    -     -       10.0.0.1:5      -
n2:4151  4150      n2        1.3.0    -     -       10.0.0.2:5      t1 (tombstoned), t2
`, ""},
		{[]string{"-o", "json", "nodes"}, 0, `{"producers":[` +
			`{"node":"n1:4151","remote_address":"10.0.0.1:5","hostname":"n1","broadcast_address":"n1","tcp_port":4150,"http_port":4151,"version":"1.3.0","topology_zone":"","topology_region":"","topics":[]},` +
			`{"node":"n2:4151","remote_address":"10.0.0.2:5","hostname":"n2","broadcast_address":"n2","tcp_port":4150,"http_port":4151,"version":"1.3.0","topology_zone":"","topology_region":"","topics":[{"name":"t1","tombstoned":true},{"name":"t2","tombstoned":false}]}],"conflicts":[],"drained":[]}` + "\n", ""},
	} {
		lookupctl(t, a, c.args...).want(t, c.code, c.stdout, c.stderr)
	}
}

func TestManyTopicsAreCounted(t *testing.T) {
	var topics []NodeTopic
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		topics = append(topics, NodeTopic{Name: name})
	}
	if got := shownTopics(topics); got != "a, b, c, d, e" {
		t.Error(got)
	}
	if got := shownTopics(append(topics, NodeTopic{Name: "f"},
		NodeTopic{Name: "g"})); got != "a, b, c, d, e, and 2 more" {
		t.Error(got)
	}
}

func TestStatus(t *testing.T) {
	a := serve(t, routes{"GET /cluster/status": ok(statusJSON)})
	table := `NAME  ROLE    HEALTH   APPLIED  BEHIND  VERSION  TCP      HTTP     DOWN FOR
r1    leader  healthy  123      0       0.1.0    h1:4160  h1:4161  -
r2    voter   healthy  100      23      0.1.0    h2:4160  h2:4161  -
r3    voter   gone     -        -       0.1.0    -        -        3m12s

PROBLEM      r3 is down
  Impact     the cluster goes on, but changes stop when one more voter fails
  Fix        on r3, if systemd runs it there: ` + "`" + `sudo systemctl restart raftlookupd` +
		"`" + `; only if r3 never comes back: ` + "`" + `lookupctl --addr http://a remove r3` + "`" + `

It works, but r3 is down. 2 of 3 voters are healthy, and no other may fail. r1 leads.
`
	lookupctl(t, a, "members").want(t, 0, table, "")
	lookupctl(t, a, "status").want(t, 0, `Name         r1 (id 1, version 0.1.0)
Cluster      c1
Role         leader
Leader       r1, in term 3
Ready        yes
Log          committed up to 123, applied up to 123
Registry     1 topic, 2 channels, 1 producer from 3 sessions
             0 orphans, 0 tombstones, 0 changes pending
Fingerprint  f1 at 120, 0 divergences
Addresses    nsqd h1:4160, HTTP h1:4161
             cluster h1:4162, gossip h1:4163

`+table, "")
	lookupctl(t, a, "-o", "json", "status").want(t, 0, statusJSON+"\n", "")
	a.set("GET /cluster/status",
		ok(strings.TrimSuffix(statusJSON, "}")+
			`,"summary":{"title":"T"},"findings":[],"voting":{"voters":3,"needed":2,"may_fail":1}}`))
	lookupctl(t, a, "-o", "json", "members").want(t, 0,
		`{"asked":"r1","leader":"r1","term":3,"commit_index":123,"voters":3,"voters_alive":2,"quorum":2,"may_fail":1,"members":[`+
			`{"name":"r1","id":"1","role":"leader","alive":true,"health":"healthy","applied_index":123,"lag":0,"last_contact_ms":0,"divergences":0,"version":"0.1.0","log_level":0,"gone_ms":0,"leaving":false,"addresses":{"tcp":"h1:4160","http":"h1:4161","cluster":"","gossip":""}`+noTLS+`},`+
			`{"name":"r2","id":"2","role":"voter","alive":true,"health":"healthy","applied_index":100,"lag":23,"last_contact_ms":0,"divergences":0,"version":"0.1.0","log_level":0,"gone_ms":0,"leaving":false,"addresses":{"tcp":"h2:4160","http":"h2:4161","cluster":"","gossip":""}`+noTLS+`},`+
			`{"name":"r3","id":"3","role":"voter","alive":false,"health":"gone","applied_index":0,"lag":0,"last_contact_ms":0,"divergences":0,"version":"0.1.0","log_level":0,"gone_ms":192000,"leaving":false,"addresses":{"tcp":"","http":"","cluster":"","gossip":""}`+noTLS+`}],"findings":[]}`+"\n", "")
}

// members shows what the replica finds, in its words.
func TestFindings(t *testing.T) {
	a := serve(t,
		routes{"GET /cluster/status": ok(`{"name":"r1","id":"1","leader":"r1","members":[{"name":"r1","role":"leader","alive":true,"health":"healthy","write_ms":1},` +
			`{"name":"r2","role":"voter","alive":true,"health":"healthy","write_ms":412}],"findings":[{"severity":"warning","kind":"slow_disk","where":["r2"],"what":"W","why":"Y","do":"` + "`lookupctl x`" + `"}],"summary":{"title":"T","text":"U."}}`)})
	lookupctl(t, a, "members").want(t, 0,
		"NAME  ROLE    HEALTH                          APPLIED  BEHIND  VERSION  TCP  HTTP  DOWN FOR\n"+
			"r1    leader  healthy                         -        -       -        -    -     -\n"+
			"r2    voter   healthy, disk write took 412ms  -        -       -        -    -     -\n"+
			"\nWARNING      W\n  Impact     Y\n  Fix        `lookupctl --addr http://a x`\n\nT. U.\n", "")
}

// An operator sees which replicas have a registry that has differed from the leader's.
func TestDivergences(t *testing.T) {
	a := serve(t,
		routes{"GET /cluster/status": ok(`{"name":"r1","id":"1","role":"leader","leader":"r1","divergences":2,"members":[
		{"name":"r1","id":"1","role":"leader","alive":true,"health":"healthy","divergences":2,"last_contact_ms":0},
		{"name":"r2","id":"2","role":"voter","alive":true,"health":"healthy","divergences":1,"last_contact_ms":70}]}`)})
	r := lookupctl(t, a, "status")
	for _, want := range []string{" at 0, 2 divergences\n", "r1    leader  healthy, 2 divergences  ",
		"r2    voter   healthy, 1 divergence   "} {
		if !strings.Contains(r.stdout.String(), want) {
			t.Errorf("%q is not in\n%s", want, r.stdout.String())
		}
	}
	if r := lookupctl(t, a, "-o", "json", "members"); !strings.Contains(r.stdout.String(),
		`"last_contact_ms":70,"divergences":1,`) {
		t.Error(r.stdout.String())
	}
}

// An operator sees that a replica answers with more than what a majority has committed.
func TestStatusOfAnOverlay(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/status": ok(
			`{"name":"r1","id":"1","role":"voter","ready":true,"registry":{"pending":3,"overlay":true},"members":[]}`),
	})
	const want = "\nOverlay      lookups on this replica include 3 changes not yet committed by a quorum\n"
	if r := lookupctl(t, a, "status"); !strings.Contains(r.stdout.String(), want) {
		t.Errorf("%q is not in\n%s", want, r.stdout.String())
	}
}

func TestStatusWithoutLeader(t *testing.T) {
	const lost = `{"name":"r2","id":"2","role":"voter","leader":"","ready":false,"reason":"has heard no leader for 30s","last_contact_ms":45000,"registry":{},"members":[
		{"name":"r1","id":"1","role":"voter","alive":false,"health":"gone","gone_ms":90000000},
		{"name":"r2","id":"2","role":"voter","alive":true,"leaving":true,"health":"has heard no leader for 30s"}]}`
	for status, want := range map[string][]string{
		lost: {"r1    voter  gone                                  -        -       -        -    -     1d01h\n" +
			"r2    voter  has heard no leader for 30s, leaving  -        -       -        -    -     -\n\nPROBLEM      r1 is down\n",
			"`raftlookupd recover -help`",
			"\nChanges are stopped, lookups go on. 0 of 2 voters are healthy, and changes need 2. There is no leader.\n"},
		`{"name":"r9","id":"9","role":"none","waiting_for":"3 replicas, 1 is there","members":[]}`: {
			"PROBLEM      r9 is part of no cluster: 3 replicas, 1 is there\n",
			"\nr9 is part of no cluster. 3 replicas, 1 is there.\n"},
	} {
		r := lookupctl(t, serve(t, routes{"GET /cluster/status": ok(status)}), "members")
		for _, part := range want {
			if !strings.Contains(r.stdout.String(), part) {
				t.Errorf("%q is not in\n%s", part, r.stdout.String())
			}
		}
	}
	a := serve(t, routes{
		"GET /cluster/status": ok(
			`{"name":"r9","id":"9","role":"none","reason":"has not caught up since its start","waiting_for":"3 replicas, 1 is there","last_contact_ms":-1,"registry":{}}`),
	})
	lookupctl(t, a, "status").want(t, 0, `Name         r9 (id 9, version -)
Cluster      -
Role         none
Leader       none
Ready        no: has not caught up since its start
Waiting for  3 replicas, 1 is there
Log          committed up to 0, applied up to 0
Registry     0 topics, 0 channels, 0 producers from 0 sessions
             0 orphans, 0 tombstones, 0 changes pending
Fingerprint  - at 0, 0 divergences
Addresses    nsqd -, HTTP -
             cluster -, gossip -

NAME  ROLE  HEALTH  APPLIED  BEHIND  VERSION  TCP  HTTP  DOWN FOR

PROBLEM      r9 is part of no cluster: 3 replicas, 1 is there
  Impact     it answers no lookups, and takes no nsqds
  Fix        once it has what it waits for, it goes on by itself; to make it join a cluster that exists, with the address of one of its replicas: `+"`lookupctl --addr http://a join ADDRESS`"+`

r9 is part of no cluster. 3 replicas, 1 is there.
`, "")
}

func TestChanges(t *testing.T) {
	a := serve(t, routes{
		"POST /topic/create":                        ok(""),
		"POST /topic/create?topic=no%21":            reply(400, `{"message":"INVALID_ARG_TOPIC"}`),
		"POST /topic/delete":                        ok(""),
		"POST /topic/tombstone":                     ok(""),
		"POST /channel/create":                      ok(""),
		"POST /channel/delete?channel=c&topic=t":    ok(""),
		"POST /channel/delete?channel=none&topic=t": reply(404, `{"message":"CHANNEL_NOT_FOUND"}`),
	})
	for _, c := range []struct {
		args           []string
		call           string
		code           int
		stdout, stderr string
	}{
		{[]string{"topic", "create", "t"}, "/topic/create?topic=t", 0, "created topic t\n", ""},
		{[]string{"-o", "json", "topic", "create", "t"}, "/topic/create?topic=t", 0,
			`{"done":"created","topic":"t","channel":"","node":""}` + "\n", ""},
		{[]string{"topic", "create", "t#ephemeral"}, "/topic/create?topic=t%23ephemeral", 0,
			"created topic t#ephemeral\n", ""},
		{[]string{"topic", "create", "no!"}, "/topic/create?topic=no%21", 1, "",
			"lookupctl: http://a returned INVALID_ARG_TOPIC: names must be 1 to 64 characters from . _ - a-z A-Z 0-9, and may end in #ephemeral\n"},
		{[]string{"topic", "delete", "t"}, "/topic/delete?topic=t", 0, "deleted topic t\n", ""},
		{[]string{"topic", "tombstone", "t", "n:4151"}, "/topic/tombstone?node=n%3A4151&topic=t",
			0, "tombstoned n:4151 for topic t\n", ""},
		{[]string{"channel", "create", "t", "c"}, "/channel/create?channel=c&topic=t", 0,
			"created channel c of topic t\n", ""},
		{[]string{"channel", "delete", "t", "c"}, "/channel/delete?channel=c&topic=t", 0,
			"deleted channel c of topic t\n", ""},
		{[]string{"channel", "delete", "t", "none"}, "/channel/delete?channel=none&topic=t", 1, "",
			"lookupctl: http://a returned CHANNEL_NOT_FOUND: list the topic's channels with 'lookupctl channels TOPIC'\n"},
	} {
		lookupctl(t, a, c.args...).want(t, c.code, c.stdout, c.stderr)
		if calls := a.asked("POST"); calls[len(calls)-1] != c.call {
			t.Errorf("%q posted %s, want %s", c.args, calls[len(calls)-1], c.call)
		}
	}
}
