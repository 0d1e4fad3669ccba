package local

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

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

func TestSessionIsIndexedFromTheFirstDeletionUntilItsEnd(t *testing.T) {
	run(t, func(r *replica) {
		ss := r.cfg.Sessions
		expect := func(topic string, want ...*Session) {
			t.Helper()
			if got := ss.affectedBy(fsm.Deletion{Topic: topic}); !slices.Equal(got, want) {
				t.Errorf("a deletion of %s affects %d sessions, want %d", topic, len(got), len(want))
			}
		}
		early, _ := r.connectEvictable(2, "orders")
		early.Close()
		s, _ := r.connectEvictable(1, "orders")
		time.Sleep(time.Second)
		expect("orders", s)
		if _, err := s.Unregister("orders", ""); err != nil {
			t.Fatal(err)
		}
		expect("orders")
		r.register(s, "events", "audit")
		expect("events", s)
		s.Close()
		time.Sleep(time.Second)
		expect("events")
	})
}
