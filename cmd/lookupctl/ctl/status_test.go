package ctl

import (
	"net/http"
	"strings"
	"testing"
)

func TestStatus(t *testing.T) {
	a := serve(t, routes{"GET /cluster/status": diagnosed(statusJSON)})
	table := `NAME  ROLE    HEALTH   APPLIED  BEHIND  VERSION  TCP      HTTP     DOWN FOR
r1    leader  healthy  123      0       0.1.0    h1:4160  h1:4161  -
r2    voter   healthy  100      23      0.1.0    h2:4160  h2:4161  -
r3    voter   gone     -        -       0.1.0    -        -        3m12s

PROBLEM      r3 is down
  Impact     the cluster still works, but one more failure loses quorum
  Fix        restart r3: ` + "`" + `sudo systemctl restart raftlookupd` +
		"`; if r3 is gone for good, remove it from the cluster: `lookupctl --addr http://a remove r3`" + `
  Kind       replica_down

r3 is down. 2 of 3 voters are available. One more failure loses quorum. The leader is r1.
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
	a.set("GET /cluster/status", ok(statusJSON))
	lookupctl(t, a, "-o", "json", "status").want(t, 0, statusJSON+"\n", "")
	a.set("GET /cluster/status",
		ok(strings.TrimSuffix(statusJSON, "}")+
			`,"summary":{"title":"T"},"findings":[],"voting":{"voters":3,"needed":2,"may_fail":1}}`))
	lookupctl(t, a, "-o", "json", "members").want(t, 0,
		`{"asked":"r1","leader":"r1","term":3,"commit_index":123,"voters":3,"voters_alive":2,"quorum":2,`+
			`"may_fail":1,"members":[`+
			`{"name":"r1","id":"1","role":"leader","alive":true,"health":"healthy","applied_index":123,"lag":0,`+
			`"last_contact_ms":0,"divergences":0,"version":"0.1.0","gone_ms":0,"leaving":false,`+
			`"addresses":{"tcp":"h1:4160","http":"h1:4161","cluster":"","gossip":""}`+noTLS+`},`+
			`{"name":"r2","id":"2","role":"voter","alive":true,"health":"healthy","applied_index":100,"lag":23,`+
			`"last_contact_ms":0,"divergences":0,"version":"0.1.0","gone_ms":0,"leaving":false,`+
			`"addresses":{"tcp":"h2:4160","http":"h2:4161","cluster":"","gossip":""}`+noTLS+`},`+
			`{"name":"r3","id":"3","role":"voter","alive":false,"health":"gone","applied_index":0,"lag":0,`+
			`"last_contact_ms":0,"divergences":0,"version":"0.1.0","gone_ms":192000,`+
			`"leaving":false,"addresses":{"tcp":"","http":"","cluster":"","gossip":""}`+noTLS+`}],"findings":[]}`+"\n",
		"")
}

// status and members show which replicas have diverged from the leader.
func TestDivergences(t *testing.T) {
	a := serve(t,
		routes{"GET /cluster/status": ok(`{"name":"r1","id":"1","role":"leader","leader":"r1",
		"divergences":2,"members":[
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

func TestStatusOfAReplicaInTrouble(t *testing.T) {
	alone := ok(`{"name":"r1","id":"1","role":"none","waiting_for":"its peers","registry":{"index":7},` +
		`"commit":{"state":"failing","cause":"no_leader"},"last_backup":"2024-02-28T10:30:00Z"}`)
	for _, c := range []struct {
		args   string
		status http.HandlerFunc
		code   int
		says   string
	}{
		{"status", alone, 0, "Commits      failing (no leader)"},
		{"status", alone, 0, "Last backup  2024-02-28T10:30:00Z"},
		{"tls status", alone, 1, "r1 is not in a cluster: its peers"},
		{"verify", alone, 1, "r1 is not in a cluster: its peers"},
		{"status -o json", reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`), 1, "FORBIDDEN"},
	} {
		r := lookupctl(t, serve(t, routes{"GET /cluster/status": c.status}), strings.Fields(c.args)...)
		if out := r.stdout.String() + r.stderr.String(); r.code != c.code || !strings.Contains(out, c.says) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s", c.args, r.code, c.code, c.says, out)
		}
	}
}

// status shows when lookups include uncommitted changes.
func TestStatusOfAnOverlay(t *testing.T) {
	a := serve(t, routes{
		"GET /cluster/status": ok(
			`{"name":"r1","id":"1","role":"voter","ready":true,"registry":{"pending":3,"overlay":true},"members":[]}`),
	})
	const want = "\nOverlay      lookups on this replica include 3 changes not yet committed by a quorum\n" +
		"             the counts below include the last known sessions on other replicas\n"
	if r := lookupctl(t, a, "status"); !strings.Contains(r.stdout.String(), want) {
		t.Errorf("%q is not in\n%s", want, r.stdout.String())
	}
}

func TestStatusWithoutLeader(t *testing.T) {
	const lost = `{"name":"r2","id":"2","role":"voter","leader":"","ready":false,
		"reason":"has heard no leader for 30s","last_contact_ms":45000,"registry":{},"members":[
		{"name":"r1","id":"1","role":"voter","alive":false,"health":"gone","gone_ms":90000000},
		{"name":"r2","id":"2","role":"voter","alive":true,"leaving":true,"health":"has heard no leader for 30s"}]}`
	for status, want := range map[string][]string{
		lost: {"r1    voter  gone                                  -        -       -        -    -     1d01h\n" +
			"r2    voter  has heard no leader for 30s, leaving  -        -       -        -    -     -\n\n" +
			"PROBLEM      r1 is down\n",
			"`raftlookupd recover -help`",
			"\nNo quorum: serving the last known registry. 0 of 2 voters are available. Quorum needs 2. " +
				"There is no leader. New nsqds and topics are not listed, and HTTP writes fail.\n"},
		`{"name":"r9","id":"9","role":"none","waiting_for":"3 replicas, 1 is there","members":[]}`: {
			"PROBLEM      r9 has not joined a cluster: 3 replicas, 1 is there\n",
			"\nr9 has not joined a cluster. 3 replicas, 1 is there.\n"},
	} {
		r := lookupctl(t, serve(t, routes{"GET /cluster/status": diagnosed(status)}), "members")
		for _, part := range want {
			if !strings.Contains(r.stdout.String(), part) {
				t.Errorf("%q is not in\n%s", part, r.stdout.String())
			}
		}
	}
	a := serve(t, routes{
		"GET /cluster/status": diagnosed(
			`{"name":"r9","id":"9","role":"none","reason":"has not caught up since its start",` +
				`"waiting_for":"3 replicas, 1 is there","last_contact_ms":-1,"registry":{}}`),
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

PROBLEM      r9 has not joined a cluster: 3 replicas, 1 is there
  Impact     r9 lists only the nsqds that are connected to it, and HTTP writes through it do not last
  Fix        r9 keeps trying on its own; to point it at an existing cluster, pass the address of any member: `+
		"`lookupctl --addr http://a join ADDRESS`"+`
  Kind       no_cluster

r9 has not joined a cluster. 3 replicas, 1 is there.
`, "")
}
