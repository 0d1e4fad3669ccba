package views

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// Without a quorum, nothing can mark the sessions of a dead replica as orphans.
func TestNoNsqdIsConnectedToAReplicaThatIsDown(t *testing.T) {
	s := newSite(t)
	s.Connect("everywhere", "orders")
	s.Apply("lookup3", fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "stranded", TCPPort: 4150}))
	s.status.Members = []api.Member{{ID: "lookup1", Alive: true}, {ID: "lookup2"}, {ID: "lookup3"}}

	list := s.get("view=nsqds").NsqdList
	wantRows(t, list.Nsqds.Rows, func(n Nsqd) string { return fmt.Sprint(n.State, n.Replicas) },
		"online[lookup1]", "interrupted[]")
	if list.Counts.Online != 1 || list.Counts.Impaired != 1 {
		t.Errorf("counts: %+v", list.Counts)
	}
	wantRows(t, s.get("view=nsqd&nsqd=everywhere:4150").Nsqd.Sessions,
		func(s Session) string { return fmt.Sprint(s.Replica, " ", s.Orphan) },
		"lookup1 false", "lookup2 true", "lookup3 true")
}

func TestOfflineNsqdsAreThoseOfTheFinding(t *testing.T) {
	s := newSite(t)
	s.Connect("crashed").Disconnect()
	s.Connect("retired").Disconnect()
	s.Request("ops", fsm.Drain("retired:4150", ""))
	// The history has evicted the departure of the second nsqd.
	s.status.Findings = []api.Finding{{Offline: []api.OfflineNsqd{{Producer: "crashed:4150"}, {Producer: "old:4150"}}}}

	if got, want := s.get("view=dashboard").Dashboard.Nsqds, (NsqdCounts{All: 3, Gone: 3, Offline: 2}); got != want {
		t.Errorf("counts: %+v, want %+v", got, want)
	}
	wantRows(t, s.get("view=nsqds&filter=offline").NsqdList.Nsqds.Rows, nsqdText,
		"crashed:4150 gone 0", "old:4150 gone 0")
	wantRows(t, s.get("view=nsqds&filter=former").NsqdList.Nsqds.Rows, nsqdText, "retired:4150 gone 0")
}

func TestCountsFromAFullHistoryAreLowerBounds(t *testing.T) {
	s := newSite(t)
	for i := range history.Kept + 100 {
		s.Time = s.Time.Add(time.Second)
		s.Request("ci", fsm.CreateTopic(fmt.Sprint("t", i)))
	}
	s.Time = s.Time.Add(time.Hour)
	s.Request("ci", fsm.CreateTopic("a"))
	s.Request("ci", fsm.CreateTopic("b"))
	wantRows(t, s.get("view=dashboard").Dashboard.Events,
		func(g EventGroup) string { return fmt.Sprint(g.Count, g.More) }, "2 false", "1022 true", "3 false")

	for i := range history.Kept + 100 {
		if i == history.Kept-1 && s.get("view=topics").TopicList.Counts.MoreDeleted {
			t.Errorf("%d deletions do not fill the history", i)
		}
		s.Request("ci", fsm.DeleteTopic(fmt.Sprint("t", i)))
	}
	if counts := s.get("view=topics").TopicList.Counts; !counts.MoreDeleted {
		t.Errorf("counts: %+v", counts)
	}
}
