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

func TestLeftovers(t *testing.T) {
	still := []diag.Deleted{{Topic: "t", Nsqd: "n1:4151", Name: "n1:4150"}}
	channel := []diag.Deleted{{Topic: "t", Channel: "c", Nsqd: "n1:4151", Name: "n1:4150"}}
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
	must(session.Register("t", "e#ephemeral"))
	remove := func(topic, channel string) func() {
		return func() {
			if sessions.Delete(fsm.Deletion{Topic: topic, Channel: channel}); channel == "" {
				tp.send("a", fsm.DeleteTopic(topic))
			} else {
				tp.send("a", fsm.DeleteChannel(topic, channel))
			}
		}
	}
	wait := func() { tp.now = tp.now.Add(findings.DeletionSettles) }
	var l leftovers
	for _, step := range []struct {
		name string
		do   func()
		want []diag.Deleted
	}{
		{"nothing is deleted", wait, nil},
		{"just deleted", remove("t", ""), nil},
		{"the nsqd still has it", wait, still},
		{"registered again", func() { tp.send("a", fsm.Register(id, "t", "c")) }, nil},
		{"and later", wait, nil},
		{"a channel is deleted", remove("t", "c"), nil},
		{"the nsqd still has that", wait, channel},
		{"created again", func() { tp.send("a", fsm.CreateChannel("t", "c")) }, nil},
		{"deleted again", remove("t", "c"), nil},
		{"deleted at the nsqd", func() { must(session.Unregister("t", "c")); wait() }, nil},
	} {
		step.do()
		if l = l.look(tp.State(), sessions, tp.now); !slices.Equal(slices.Concat(l.topics, l.channels), step.want) {
			t.Errorf("%s: %+v, want %+v", step.name, l, step.want)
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
	var l leftovers
	for topic := range 20 {
		tp.now = tp.now.Add(time.Second)
		sessions.Delete(fsm.Deletion{Topic: fmt.Sprint("t", topic)})
		l = l.look(tp.State(), sessions, tp.now)
	}
	l = l.look(tp.State(), sessions, tp.now.Add(time.Minute))
	newest := []diag.Deleted{
		{Topic: "t19", Nsqd: "n0:4151", Name: "n0:4150", More: true},
		{Topic: "t19", Nsqd: "n1:4151", Name: "n1:4150"},
		{Topic: "t19", Nsqd: "n2:4151", Name: "n2:4150"},
	}
	if len(l.topics) != maxReportedTopics*nsqdsTold || !slices.Equal(l.topics[:nsqdsTold], newest) {
		t.Errorf("%+v", l.topics)
	}
}
