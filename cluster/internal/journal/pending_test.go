package journal

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Pending returns all queued changes as entries that another registry accepts.
func TestPending(t *testing.T) {
	j := New("id", 1)
	mustAppend(t, j, fsm.OpenReplica("r1"), nil)
	const topics = 3*MaxBatchChanges + 7
	for n := range topics {
		mustAppend(t, j, topicChange(n), nil)
	}
	if got := j.Newest(); got != topics+1 {
		t.Errorf("the newest change is %d, want %d", got, topics+1)
	}
	r := fsm.New()
	apply := func(from uint64) {
		t.Helper()
		entries, ok := j.Pending(from)
		if !ok {
			t.Fatalf("nothing from %d on", from)
		}
		for _, e := range entries {
			if o, err := r.Apply(r.Head().Index()+1, e); err != nil || o.Err != nil {
				t.Fatal(err, o)
			}
		}
	}
	apply(1)
	if got := r.Head().Counts().Topics; got != topics {
		t.Errorf("%d topics, want %d", got, topics)
	}
	mustAppend(t, j, topicChange(topics), nil)
	apply(topics + 2)
	apply(topics + 3) // No such change exists yet.
	if got := r.Head().Counts().Topics; got != topics+1 {
		t.Errorf("%d topics, want %d", got, topics+1)
	}
	j.Observe(5, ok)
	if _, ok := j.Pending(5); ok {
		t.Error("Pending succeeded although change 5 has left the journal")
	}
	if _, ok := j.Pending(6); !ok {
		t.Error("change 6 is in the journal")
	}
}
