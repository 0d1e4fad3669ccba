package fsm

import (
	"fmt"
	"runtime"
	"testing"
)

// The registry keeps a record of every replica that was ever replaced. The cost of an entry must
// not grow with those records.
func TestLostReplicasDoNotSlowDownEntries(t *testing.T) {
	l := newTape(t)
	for i := range 1000 {
		id := fmt.Sprintf("replaced-%d", i)
		l.journal(id)
		l.decide(LoseReplica(id, 1))
	}
	a := l.journal("a")
	kept := l.r.Head()
	const entries = 100
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range entries {
		a.send(CreateTopic("t"))
	}
	runtime.ReadMemStats(&after)
	if perEntry := (after.TotalAlloc - before.TotalAlloc) / entries; perEntry > 16<<10 {
		t.Errorf("each entry allocates %d bytes", perEntry)
	}
	for head, want := range map[*Head]uint64{kept: 1, l.r.Head(): 1 + entries} {
		if got, _ := head.Replica("a"); got.Last != want || head.Replicas()[0] != got {
			t.Errorf("at index %d: %+v and %+v, want Last %d", head.Index(), got, head.Replicas()[0], want)
		}
	}
}
