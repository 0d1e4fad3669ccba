package cluster

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Raft may acknowledge entries before the start of a replica is over. The greeting tells of them,
// because the others take a log that ends before them for an older copy.
func TestGreetingDuringAStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		change(t, r, fsm.CreateTopic("topic"))
		starting := &identity{
			cfg:      r.cfg,
			data:     r.data,
			log:      r.stores.Log,
			registry: r.registry,
			journal:  r.journal,
			keys:     r.keys,
		}
		if got, want := starting.Hello().Last, r.raft.LastIndex(); got != want || want == 0 {
			t.Errorf("it says that its log ends at %d, want %d", got, want)
		}
	})
}
