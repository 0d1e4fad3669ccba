package leadership

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// readLog is a log that calls the function at each read.
type readLog struct {
	raft.LogStore
	read func()
}

func (l readLog) GetLog(uint64, *raft.Log) error {
	l.read()
	return nil
}

// An entry that was read after the term ended may be another leader's, and must not be declared committed.
func TestNotificationIsSentOnlyWithinTheTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t)
		f := l.follows(t, "")
		n := CommitNotifier{ID: "me", Transport: l.Transport, Terms: l.Coordinator.Terms, Applied: l.Applied}
		for _, c := range []struct {
			before, after string
			sent          bool
		}{{"me", "z", false}, {"z", "z", false}, {"me", "me", true}} {
			f.leader.Store(c.before)
			n.Log = readLog{read: func() { f.leader.Store(c.after) }}
			if _, _ = n.send("y"); (len(l.Dialed) > 0) != c.sent {
				t.Errorf("%+v: %d connections", c, len(l.Dialed))
			}
		}
	})
}
