package search

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestOnlyAHeldNameMayOutlastItsDeletion(t *testing.T) {
	type logged struct {
		replica string
		change  fsm.Change
	}
	// The replica "paused" has accepted the channels c and c#ephemeral, and has missed the deletion.
	create := func(replica, channel string) logged { return logged{replica, fsm.CreateChannel("t", channel)} }
	deletion, release := logged{"other", fsm.DeleteTopic("t")}, create("paused", "c")
	for _, c := range []struct {
		name, channel, listedBy string
		log                     []logged
		excused                 bool
	}{
		{"the holder has created it", "c", "other", []logged{deletion, release}, true},
		{"the holder still holds it", "c", "paused", []logged{deletion}, true},
		{"another replica holds it", "c", "other", []logged{deletion}, false},
		{"another replica has created it", "c", "paused", []logged{deletion, create("other", "c"), release}, false},
		{"the deletion found the topic", "c", "other", []logged{create("other", "d"), deletion, release}, false},
		{"it was never accepted", "d", "other", []logged{deletion, create("paused", "d")}, false},
		{"it is ephemeral", "c#ephemeral", "paused", []logged{deletion}, false},
	} {
		g := &group{run: &run{ledger: newLedger(nil)}}
		sent := map[string]uint64{}
		opens := []logged{{"paused", fsm.OpenReplica("paused")}, {"other", fsm.OpenReplica("other")}}
		for i, l := range append(opens, c.log...) {
			sent[l.replica]++
			header := fsm.Header{Replica: l.replica, Incarnation: 1, First: sent[l.replica]}
			data := header.AppendEntry(nil, 1, fsm.AppendChange(nil, &l.change))
			g.ledger.applying(l.replica, g.id, &raft.Log{Index: uint64(i + 1), Data: data})
		}
		o := &order{missedBy: map[string]map[entry]time.Time{
			"paused": {{Topic: "t", Channel: "c"}: {}, {Topic: "t", Channel: "c#ephemeral"}: {}},
		}}
		var n node
		n.inspection.ID = c.listedBy
		if got := g.wasHeldThrough(o, entry{Topic: "t", Channel: c.channel}, &n); got != c.excused {
			t.Errorf("%s: excused is %v, want %v", c.name, got, c.excused)
		}
	}
}
