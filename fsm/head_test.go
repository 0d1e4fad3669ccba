package fsm

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"pgregory.net/rapid"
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

func TestSessionsModified(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld()
		w.maybeRaise(t)
		before, actions := w.r.State(), w.actions()
		actions[""] = func(t *rapid.T) {
			now := w.r.State()
			if now.SessionsModified() == before.SessionsModified() &&
				!slices.Equal(slices.Collect(now.Sessions), slices.Collect(before.Sessions)) {
				t.Fatalf("the sessions have changed after index %d", now.SessionsModified())
			}
			before = now
		}
		t.Repeat(actions)
	})
}

func TestRegistrationModifiesNoSession(t *testing.T) {
	l := newTape(t)
	j := l.journal("a")
	session := j.identify(nsqd("h"))
	want := l.r.Head().Index()
	j.send(Register(session, "orders", "audit"))
	if got := l.r.Head().SessionsModified(); got != want {
		t.Errorf("the sessions were modified at %d, want %d", got, want)
	}
}
