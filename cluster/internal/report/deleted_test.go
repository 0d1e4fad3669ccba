package report

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func TestDeletedTopics(t *testing.T) {
	still := []diag.Deleted{{Topic: "t", Nsqd: "n1:4151", Name: "n1:4150"}}
	tp := newTape(t, "a")
	id := tp.connect("a", 1, "t")
	sessions := local.NewSessions(local.SessionConfig{RegisterWindow: 9, CommitTimeout: time.Minute},
		journal.New("a", 1), nil)
	session, err := sessions.Open(nsqdInfo(1), func() {})
	if err != nil {
		t.Fatal(err)
	}
	must := func(_ bool, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(session.Register("t", "c"))
	var d deletedTopics
	for _, step := range []struct {
		name string
		do   func()
		want []diag.Deleted
	}{
		{"nothing is deleted", func() {}, nil},
		{"just deleted", func() { tp.send("a", fsm.DeleteTopic("t")) }, nil},
		{"the nsqd still has it", func() { tp.now = tp.now.Add(findings.DeletionSettles) }, still},
		{"registered again", func() { tp.send("a", fsm.Register(id, "t", "")) }, nil},
		{"deleted again", func() {
			tp.send("a", fsm.DeleteTopic("t"))
			tp.now = tp.now.Add(findings.DeletionSettles)
		}, still},
		{"and a day later", func() { tp.now = tp.now.Add(findings.GoneFor - findings.DeletionSettles - 1) }, still},
		{"then it is forgotten", func() { tp.now = tp.now.Add(1) }, nil},
		{"once more", func() {
			tp.send("a", fsm.CreateTopic("t"))
			tp.send("a", fsm.DeleteTopic("t"))
			tp.now = tp.now.Add(findings.DeletionSettles)
		}, still},
		{"deleted at the nsqd", func() { must(session.Unregister("t", "")) }, nil},
	} {
		step.do()
		if d.look(tp.State(), sessions, tp.now); !slices.Equal(d.found, step.want) {
			t.Errorf("%s: %+v, want %+v", step.name, d.found, step.want)
		}
	}
}

// A report must stay small, because other replicas read at most 64 KB of it.
func TestManyDeletedTopics(t *testing.T) {
	tp := newTape(t, "a")
	sessions := local.NewSessions(local.SessionConfig{RegisterWindow: 99, CommitTimeout: time.Minute},
		journal.New("a", 1), nil)
	for n := range 9 {
		session, err := sessions.Open(nsqdInfo(n), func() {})
		if err != nil {
			t.Fatal(err)
		}
		for topic := range 20 {
			if _, err := session.Register(fmt.Sprint("t", topic), ""); err != nil {
				t.Fatal(err)
			}
		}
	}
	for topic := range 20 {
		tp.now = tp.now.Add(time.Second)
		tp.send("a", fsm.CreateTopic(fmt.Sprint("t", topic)))
		tp.send("a", fsm.DeleteTopic(fmt.Sprint("t", topic)))
	}
	var d deletedTopics
	d.look(tp.State(), sessions, tp.now.Add(time.Minute))
	newest := []diag.Deleted{
		{Topic: "t19", Nsqd: "n0:4151", Name: "n0:4150", More: true},
		{Topic: "t19", Nsqd: "n1:4151", Name: "n1:4150"},
		{Topic: "t19", Nsqd: "n2:4151", Name: "n2:4150"},
	}
	if len(d.found) != maxReportedTopics*nsqdsTold || !slices.Equal(d.found[:nsqdsTold], newest) {
		t.Errorf("%+v", d.found)
	}
}
