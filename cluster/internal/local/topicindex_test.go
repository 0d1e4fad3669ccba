package local

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// A session gains the same topic repeatedly here, as it would gain different topics with one hash.
func TestTopicIndexFollowsGainsAndLosses(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	ss := new(Sessions)
	sessions := make([]Session, 20)
	want := make(map[*Session]int)
	for step := range 5000 {
		s, change := &sessions[random.IntN(len(sessions))], 1
		if want[s] > 0 && random.IntN(100) < 55 {
			change = -1
		}
		ss.index.count(s, "orders", change)
		if want[s] += change; want[s] == 0 {
			delete(want, s)
		}
		if step%50 != 0 {
			continue
		}
		got := make(map[*Session]int)
		for _, s := range ss.affectedBy(fsm.Deletion{Topic: "orders"}) {
			got[s]++
		}
		if !maps.Equal(got, want) {
			t.Fatalf("after %d steps the index has %v, want %v", step, got, want)
		}
	}
	for s, topics := range want {
		for range topics {
			ss.index.count(s, "orders", -1)
		}
	}
	if b := ss.index.bucketOf("orders"); len(b.gained)+len(b.lost) > 0 {
		t.Errorf("the index keeps %d sessions that have no topic", len(b.gained))
	}
}
