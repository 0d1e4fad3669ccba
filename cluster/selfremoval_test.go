package cluster

import "testing"

// A leaving replica may have been given leadership back by the time it requests its removal. It must
// hand over again, because a crash while it removed itself would leave no electable voter.
func TestLeaderNeverRemovesItself(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 2, nil)
		old := c.leader()
		term := old.raft.CurrentTerm()
		if err := old.leader.RemoveSelf(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		if old.raft.CurrentTerm() == term {
			t.Errorf("the leader was removed in its own term, %d", term)
		}
	})
}
