package search

import (
	"cmp"
	"net/http"
	"testing"
	"testing/synctest"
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
	type log = []logged
	for _, c := range []struct {
		name, channel string
		// viewOf is the replica whose view lists the channel, or "" if the registry of "paused" does.
		viewOf string
		// before and after hold the entries that are applied before the deletion begins, and from then on.
		before, after log
		excused       bool
	}{
		{"the holder has created it", "c", "", nil, log{deletion, release}, true},
		{"the holder still holds it", "c", "paused", nil, log{deletion}, true},
		{"an earlier deletion found the topic", "c", "", log{create("other", "d"), deletion}, log{release}, true},
		{"it is listed without a view", "c", "", nil, log{deletion}, false},
		{"another replica holds it", "c", "other", nil, log{deletion}, false},
		{"another replica has created it", "c", "paused", nil, log{deletion, create("other", "c"), release}, false},
		{"the deletion found the topic", "c", "", log{create("other", "d")}, log{deletion, release}, false},
		{"it was committed and deleted before", "c", "", log{release, deletion}, log{deletion, release}, false},
		{"it was never accepted", "d", "", nil, log{deletion, create("paused", "d")}, false},
		{"it is ephemeral", "c#ephemeral", "paused", nil, log{deletion}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := &group{run: &run{ledger: newLedger(nil)}}
			var index uint64
			sent := map[string]uint64{}
			commit := func(entries ...logged) {
				time.Sleep(time.Second)
				for _, l := range entries {
					index++
					sent[l.replica]++
					header := fsm.Header{Replica: l.replica, Incarnation: 1, First: sent[l.replica]}
					data := header.AppendEntry(nil, 1, fsm.AppendChange(nil, &l.change))
					g.ledger.applying(l.replica, g.id, &raft.Log{Index: index, Data: data})
				}
				time.Sleep(time.Second)
			}
			commit(logged{"paused", fsm.OpenReplica("paused")}, logged{"other", fsm.OpenReplica("other")})
			accepted := map[entry]time.Time{
				{Topic: "t", Channel: "c"}:           time.Now(),
				{Topic: "t", Channel: "c#ephemeral"}: time.Now(),
			}
			commit(c.before...)
			o := &order{began: time.Now(), missedBy: map[string]map[entry]time.Time{"paused": accepted}}
			commit(c.after...)

			s, name := &sighting{node: new(node)}, entry{Topic: "t", Channel: c.channel}
			s.node.inspection.ID = cmp.Or(c.viewOf, "paused")
			if c.viewOf != "" {
				s.response.Header = http.Header{"X-Raftlookup-Overlay": {"true"}}
			}
			if got := g.wasHeldThrough(o, name, s); got != c.excused {
				t.Errorf("%s: excused is %v, want %v", c.name, got, c.excused)
			}
			g.ledger.fingerprints[position{g.id, index}] = fsm.New().State().Fingerprint()
			if g.wasHeldThrough(o, name, s) {
				t.Errorf("%s: excused, although the replay differs from the replicas", c.name)
			}
		})
	}
}
