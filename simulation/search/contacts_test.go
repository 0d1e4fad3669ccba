package search

import (
	"net/http"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestOnlyALostReplicaMayOmitItsOwnRegistration(t *testing.T) {
	g := &group{run: &run{ledger: newLedger(nil)}}
	header := fsm.Header{Replica: "moved", Incarnation: 1, First: 1}
	opened := header.AppendEntry(nil, 1, fsm.AppendChange(nil, new(fsm.OpenReplica("moved"))))
	g.ledger.applying("moved", g.id, &raft.Log{Index: 1, Data: opened})
	g.ledger.applying("moved", g.id, &raft.Log{Index: 2, Data: fsm.EncodeCommands(fsm.LoseReplica("moved", 1))})

	var s *sighting
	for difference, apply := range map[string]func(){
		"the replica has not moved":      func() { s.node.moved = false },
		"the replica returned long ago":  func() { s.node.upSince = s.began.Add(-time.Minute) },
		"another replica is lost":        func() { s.node.inspection.ID = "other" },
		"the response precedes the loss": func() { s.response.Header.Set("X-Raftlookup-Applied-Index", "1") },
		"the response is from a view":    func() { s.response.Header.Set("X-Raftlookup-Overlay", "true") },
	} {
		now := time.Now()
		s = &sighting{node: &node{moved: true, upSince: now}, began: now}
		s.node.inspection.ID = "moved"
		s.response.Header = http.Header{"X-Raftlookup-Applied-Index": {"2"}}
		if !g.wasLostAfterMove(s) {
			t.Fatal("the stated limit is not excused")
		}
		apply()
		if g.wasLostAfterMove(s) {
			t.Errorf("excused, although %s", difference)
		}
	}
}
