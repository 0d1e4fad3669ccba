package ctl

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

func TestManyTopicsAreCounted(t *testing.T) {
	var topics []client.NodeTopic
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		topics = append(topics, client.NodeTopic{Name: name})
	}
	if got := summarizeTopics(topics); got != "a, b, c, d, e" {
		t.Error(got)
	}
	if got := summarizeTopics(append(topics, client.NodeTopic{Name: "f"},
		client.NodeTopic{Name: "g"})); got != "a, b, c, d, e, and 2 more" {
		t.Error(got)
	}
}

func TestNodesShowsDrained(t *testing.T) {
	a := serve(t, routes{"GET /nodes": ok(nodesJSON), "GET /cluster/nsqds": ok(drainedJSON)})
	lookupctl(t, a, "nodes").want(t, 0,
		`NODE               HTTP PORT  HOSTNAME  VERSION  ZONE  REGION  REMOTE ADDRESS  TOPICS
n1:4150            4151       n1        1.3.0    -     -       10.0.0.1:5      -
n2:4150 (drained)  4151       n2        1.3.0    -     -       10.0.0.2:5      t1 (tombstoned), t2

Drained: n2:4150 (old disk).
Drained: gone:4150, not connected (no reason given).
`, "")
}

// status and nodes flag nsqds on different machines that advertise the same address.
func TestConflicts(t *testing.T) {
	conflicting := strings.Replace(statusJSON, `"pending":0}`,
		`"pending":0,"conflicts":[{"producer":"n1:4150","claims":[`+
			`{"hostname":"m1","remote_address":"10.0.0.1:5","replica":"r1"},{"hostname":"m2",`+
			`"remote_address":"10.0.0.2:6","replica":"r2"}]}]}`, 1)
	a := serve(t, routes{
		"GET /cluster/status": diagnosed(conflicting),
		"GET /nodes":          ok(`{"producers":[` + nodeWith("", "") + `]}`),
	})
	const what = "the nsqds on m1 (10.0.0.1:5, at r1) and m2 (10.0.0.2:6, at r2) advertise the same address n1:4150, " +
		"so consumers find only one of them; give each its own -broadcast-address"
	if r := lookupctl(t, a, "status"); !strings.Contains(r.stdout.String(),
		"\nWARNING      nsqds on different machines advertise the same address: n1:4150") {
		t.Errorf("status prints\n%s", r.stdout.String())
	}
	lookupctl(t, a, "nodes").want(t, 0,
		"NODE                HTTP PORT  HOSTNAME  VERSION  ZONE  REGION  REMOTE ADDRESS  TOPICS\n"+
			"n1:4150 (conflict)  4151       -         -        -     -       -               -\n\nConflict: "+
			what+".\n",
		"")
	if r := lookupctl(t, a, "-o", "json", "nodes"); !strings.Contains(r.stdout.String(),
		`"conflicts":[{"producer":"n1:4150","claims":[{"hostname":"m1"`) {
		t.Errorf("nodes prints %s", r.stdout.String())
	}
	a.set("GET /cluster/status", ok(statusJSON))
	if r := lookupctl(t, a, "-o", "json", "nodes"); !strings.Contains(r.stdout.String(), `"conflicts":[]`) {
		t.Errorf("without conflicts, nodes prints %s", &r.stdout)
	}
}
