package fsm

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// lastRemoval formats the result of LastRemoval.
func lastRemoval(r *Registry, name Name, upTo uint64) string {
	removal, found := r.State().LastRemoval(name, upTo)
	if !found {
		return "none"
	}
	var words []string
	for _, n := range removal.Names {
		word := strings.TrimSuffix(n.Topic+"/"+n.Channel, "/")
		if n.Held {
			word += "(held)"
		}
		words = append(words, word)
	}
	if removal.Partial {
		words = append(words, "partial")
	}
	return strings.Join(words, " ")
}

func TestLastRemoval(t *testing.T) {
	l := newTape(t)
	l.decide(RaiseFormat(2))
	a := l.journal("a")
	s := a.identify(nsqd("h"))
	a.send(Register(s, "t", "used"), Register(s, "t", "x#ephemeral"), CreateChannel("t", "idle"),
		Register(s, "u", "used"), CreateChannel("u", "idle"), CreateChannel("u", "last"),
		CreateChannel("e#ephemeral", "durable"), CreateChannel("p", "c"))
	a.send(DeleteTopic("t"), DeleteChannel("u", "used"), DeleteChannel("u", "idle"), DeleteTopic("e#ephemeral"),
		Prune("p"))
	a.send(Register(s, "last#ephemeral", "x#ephemeral"), Unregister(s, "last#ephemeral", "x#ephemeral"),
		Unregister(s, "last#ephemeral", ""),
		CreateChannel("invalid!", "c"), DeleteTopic("invalid!"), CreateChannel("v", "invalid!"), DeleteTopic("v"))
	first := l.r.State().Index()
	a.send(CreateChannel("t", "new"), DeleteTopic("t"))
	// A client that deletes at every lookupd sends its request three times.
	a.send(DeleteTopic(AllTopics), DeleteTopic(AllTopics), DeleteTopic(AllTopics))

	for _, r := range []*Registry{l.r, restored(t, snapshot(t, l.r.State()))} {
		for _, c := range []struct {
			name Name
			upTo uint64
			want string
		}{
			{Name{"t", ""}, 0, "t t/new"},
			{Name{"t", ""}, first, "t t/idle t/used(held)"},
			{Name{"t", ""}, first - 2, "none"},
			{Name{"t", "used"}, 0, "t/used(held)"},
			{Name{"t", "typo"}, 0, "none"},
			{Name{"u", "used"}, 0, "u/used(held)"},
			{Name{"u", "idle"}, 0, "u/idle"},
			{Name{"u", ""}, 0, "u u/last"},
			{Name{"u", ""}, first, "none"},
			{Name{"p", ""}, 0, "p p/c"},
			{Name{"e#ephemeral", ""}, 0, "e#ephemeral/durable"},
			{Name{"last#ephemeral", ""}, 0, ""},
			{Name{"last#ephemeral", "x#ephemeral"}, 0, ""},
			{Name{"invalid!", ""}, 0, ""},
			{Name{"v", ""}, 0, "v"},
			{Name{AllTopics, ""}, 0, "u u/last"},
			{Name{"typo", ""}, 0, "none"},
		} {
			if got := lastRemoval(r, c.name, c.upTo); got != c.want {
				t.Errorf("%v up to %d: got %q, want %q", c.name, c.upTo, got, c.want)
			}
		}
	}
}

func TestRemovedNamesSurviveASnapshotInPieces(t *testing.T) {
	l := newTape(t)
	l.decide(RaiseFormat(2))
	a := l.journal("a")
	for i := range 200 {
		a.send(CreateChannel("t", fmt.Sprint("channel-", i)))
	}
	a.send(DeleteTopic("t"), CloseSession(a.identify(ProducerInfo{BroadcastAddress: "h", Hostname: "other"})))
	want := l.r.State().History(history.Filter{})
	if got := restored(t, snapshot(t, l.r.State())).State().History(history.Filter{}); !slices.Equal(got, want) {
		t.Errorf("the history changed:\n got %v\nwant %v", got, want)
	}
	if removal, _ := l.r.State().LastRemoval(Name{Topic: "t"}, 0); len(removal.Names) != 201 {
		t.Errorf("%d names, want the topic and 200 channels", len(removal.Names))
	}
}

// A budget bounds the removed names, also those in a larger replica's snapshot, and changes nothing else.
func TestRemovedNamesFitTheBudget(t *testing.T) {
	const budget, rounds = 3 << 20, 40
	large, small := newTape(t), newTape(t)
	small.r.SetBudget(budget)
	for _, l := range []*tape{large, small} {
		l.decide(RaiseFormat(2))
		a := l.journal("a")
		for round := range rounds {
			var changes []Change
			for i := range 1000 {
				changes = append(changes, CreateChannel(fmt.Sprintf("%032d%032d", round, i), strings.Repeat("c", 64)))
			}
			a.send(append(changes, DeleteTopic(AllTopics))...)
		}
	}
	data := snapshot(t, large.r.State())
	follower := New()
	follower.SetBudget(budget)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := follower.Restore(bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 3*uint64(len(data)) {
		t.Errorf("restoring %d bytes has allocated %d", len(data), allocated)
	}
	for name, r := range map[string]*Registry{"applied": small.r, "restored": follower} {
		kept := 0
		for _, record := range r.State().History(history.Filter{}) {
			kept += len(record.Removed)
		}
		last, _ := r.State().LastRemoval(Name{Topic: AllTopics}, 0)
		if kept > budget/3 || last.Partial || len(last.Names) != 2000 {
			t.Errorf("%s: %d bytes of names are kept, and %d names of the last deletion", name, kept, len(last.Names))
		}
		if r.Head().Fingerprint() != large.r.Head().Fingerprint() {
			t.Errorf("%s: the fingerprint depends on the budget", name)
		}
	}
}

// The snapshots of earlier releases record a deletion without the names.
func TestLastRemovalWithoutNames(t *testing.T) {
	l := newTape(t)
	l.decide(RaiseFormat(2))
	l.r.notes.log.Add(
		history.Record{Index: 1, Kind: history.TopicDeleted, Topic: "t"},
		history.Record{Index: 1, Kind: history.TopicDeleted, Topic: AllTopics})
	for name, want := range map[string]string{"t": "t partial", AllTopics: "partial", "typo": "none"} {
		if got := lastRemoval(l.r, Name{Topic: name}, 0); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

// Lookups of every topic must not keep more than the budget allows, and a registry that fits still caches them.
func TestCachedLookupsFitTheBudget(t *testing.T) {
	const budget, nsqds = 1 << 20, 50
	for topics, wantCached := range map[int]bool{10: true, 200: false} {
		l := newTape(t)
		l.r.SetBudget(budget)
		j := l.journal("a")
		for n := range nsqds {
			session := j.identify(nsqd(fmt.Sprintf("nsqd-%d.nsqd.messaging.svc.cluster.local", n)))
			for i := range topics {
				j.send(Register(session, fmt.Sprint(i), ""))
			}
		}
		state, kept := l.r.State(), 0
		for i := range topics {
			first, _ := state.Lookup(fmt.Sprint(i))
			if second, _ := state.Lookup(fmt.Sprint(i)); &first[0] == &second[0] {
				kept += len(first)
			}
		}
		if kept > budget/2 || (kept > 0) != wantCached {
			t.Errorf("%d topics: %d bytes are cached", topics, kept)
		}
	}
}
