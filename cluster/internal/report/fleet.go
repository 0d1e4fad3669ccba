package report

import (
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// soleNsqds returns the nsqds whose sessions are all at one replica.
func soleNsqds(state *fsm.State, connected []fsm.ProducerRow) (sole []findings.SoleNsqd) {
	var changed map[history.Producer]time.Time
	for _, n := range connected {
		first := n.Sessions[0]
		isElsewhere := func(s fsm.SessionRow) bool { return s.Orphan || s.Replica != first.Replica }
		if slices.ContainsFunc(n.Sessions, isElsewhere) {
			continue
		}
		if changed == nil {
			changed = lastChanges(state)
		}
		since, replicas := changed[history.Producer(n.Producer())], changed[history.Producer{}]
		if replicas.After(since) {
			since = replicas
		}
		sole = append(sole, findings.SoleNsqd{Name: n.Producer().String(), Replica: first.Replica, Since: since})
	}
	return sole
}

// lastChanges returns when each nsqd last gained or lost a connection. The zero key holds when a
// replica last started or came back.
func lastChanges(state *fsm.State) map[history.Producer]time.Time {
	changed := make(map[history.Producer]time.Time)
	for _, kind := range []history.Kind{
		history.NsqdConnected, history.NsqdDisconnected, history.NsqdCut, history.ReplicaStarted, history.ReplicaBack,
	} {
		for _, r := range state.History(history.Filter{Kind: kind}) {
			if r.Time.After(changed[r.Producer]) {
				changed[r.Producer] = r.Time
			}
		}
	}
	return changed
}
