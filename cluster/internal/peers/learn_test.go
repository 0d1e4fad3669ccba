package peers

import (
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// greet passes a Hello to Meet, and pretends that the replica's previous process does not respond.
// It reports whether the table must be saved.
func greet(t *testing.T, b *Table, id string, hello Hello) (changed bool) {
	t.Helper()
	m := b.Meet(id, hello, func(Record, Hello) bool { return false })
	m.Done()
	if m.Rejection != "" {
		t.Error(m.Rejection)
	}
	return m.Changed
}

// Gossip about the same or an older start does not override what a handshake has established.
func TestTableLearns(t *testing.T) {
	b := NewTable()
	first := storage.Starts{}.Next()
	hello := Hello{Replica: Replica{Name: "n", Version: "2", Format: 1, Incarnation: 5}, Starts: first, Address: "h:1"}
	if !greet(t, b, "a", hello) {
		t.Error("a handshake with new information did not require a save")
	}
	if greet(t, b, "a", hello) {
		t.Error("a handshake without new information required a save")
	}
	format := func(when string, format uint64, version string, incarnation uint64) {
		t.Helper()
		if known := b.Get("a"); known.Format != format || known.Version != version ||
			known.Incarnation != incarnation || known.Start != first.NewestStart() {
			t.Errorf("%s: %+v", when, known)
		}
	}
	format("by its greeting", 1, "2", 5)
	gossiped := gossipedAs("a", 5, 1)
	gossiped.Format, gossiped.Version = 7, "7"
	b.LearnGossip(gossiped)
	format("gossip of that incarnation", 1, "2", 5)
	gossiped.Incarnation = 6
	b.LearnGossip(gossiped)
	format("gossip of a later one", 7, "7", 6)
	greet(t, b, "a", hello)
	format("a greeting that was under way", 1, "2", 6)
}

func TestTableHandsOutCopies(t *testing.T) {
	b := NewTable()
	b.AddAddress("a", "h:1")
	b.Get("a").Addresses[0] = "x"
	b.All()[0].Addresses[0] = "x"
	if got := b.Addresses("a"); !slices.Equal(got, []string{"h:1"}) {
		t.Errorf("addresses = %v", got)
	}
}

// RecordContact does not create a record for an unknown id.
func TestRecordContactCreatesNoRecord(t *testing.T) {
	b := NewTable()
	b.SetAcked("a", 7)
	b.SetAcked("a", 5)
	if known := b.Get("a"); !known.calls.lastContact.IsZero() || known.Acked != 7 {
		t.Errorf("record before any response = %+v", known)
	}
	b.RecordContact("a")
	b.RecordContact("stranger")
	known := b.Get("a")
	if time.Since(known.calls.lastContact) > eventually.Soon || len(b.All()) != 1 {
		t.Errorf("%+v of %d records", known, len(b.All()))
	}
}

// A record keeps the most recently rejected starts.
func TestTableKeepsRejectedStarts(t *testing.T) {
	b := NewTable()
	for n := range uint64(2 * maxRejected) {
		for _, isNew := range []bool{true, false} {
			if got := b.reject(b.record("a"), storage.Start{Number: n + 1, Nonce: 9}); got != isNew {
				t.Errorf("start %d is new: %v", n+1, got)
			}
		}
	}
	kept := b.Get("a").Rejected
	if len(kept) != maxRejected || kept[0].Number != maxRejected+1 || kept[maxRejected-1].Number != 2*maxRejected {
		t.Errorf("kept are %v", kept)
	}
}

// A handshake from another version may omit fields. The record keeps their previous values.
func TestTableKeepsWhatAHandshakeOmits(t *testing.T) {
	b := NewTable()
	l := storage.Starts{}.Next()
	greet(t, b, "a", Hello{Replica: Replica{Name: "n", Format: 1, Gossip: "h:4163"}, Starts: l})
	greet(t, b, "a", Hello{Replica: Replica{Name: "n", Format: 1}})
	if known := b.Get("a"); known.Start != l.NewestStart() || known.Gossip != "h:4163" {
		t.Errorf("record = %+v", known)
	}
}

// A record lists each address once, with the one that responded last in front.
func TestTableKeepsAnAddressOnce(t *testing.T) {
	b := NewTable()
	for _, address := range []string{"h:1", "h:2", "h:1"} {
		b.AddAddress("a", address)
	}
	if got := b.Addresses("a"); !slices.Equal(got, []string{"h:1", "h:2"}) {
		t.Errorf("addresses = %v", got)
	}
}

func TestHasNewStart(t *testing.T) {
	for name, c := range map[string]struct {
		known, gossiped storage.Start
		hint            string
		want            bool
	}{
		"never greeted": {storage.Start{}, storage.Start{Number: 3, Nonce: 3}, "h:1", true},
		"the start that is known": {storage.Start{Number: 3, Nonce: 3}, storage.Start{Number: 3, Nonce: 3},
			"h:1", false},
		"a later one": {storage.Start{Number: 3, Nonce: 3}, storage.Start{Number: 4, Nonce: 4},
			"h:1", true},
		"an older one: a copy": {storage.Start{Number: 3, Nonce: 3}, storage.Start{Number: 2, Nonce: 2},
			"h:1", true},
		"the same start: a copy": {storage.Start{Number: 3, Nonce: 3}, storage.Start{Number: 3, Nonce: 4},
			"h:1", true},
		"gossip does not say":       {storage.Start{Number: 3, Nonce: 3}, storage.Start{}, "h:1", false},
		"gossip does not say where": {storage.Start{}, storage.Start{Number: 3, Nonce: 3}, "", false},
	} {
		r := Record{Start: c.known, Hint: c.hint, gossiped: gossipedHello{start: c.gossiped}}
		if got := r.HasNewStart(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// A handshake states whether the replica is a reader.
func TestTableLearnsOfReaders(t *testing.T) {
	b := NewTable()
	for i, reader := range []bool{true, false} {
		greet(t, b, "a", Hello{Replica: Replica{Name: "n"}, Reader: reader})
		if is := b.Get("a").Reader; is != reader {
			t.Errorf("handshake %d: Reader = %v, want the opposite", i, is)
		}
	}
}

// A start never replaces a newer start, or a start from another copy of the data path.
func TestOlderStartIsNotLearned(t *testing.T) {
	first := storage.Starts{}.Next()
	second := first.Next()
	b := NewTable()
	for _, step := range []struct {
		said     storage.Starts
		rejected bool
	}{{first, false}, {first, false}, {second, false}, {first, true}, {first.Next(), true},
		{storage.Starts{}, false}, {second, false}} {
		m := b.Meet("id", Hello{Replica: Replica{Name: "other"}, Starts: step.said}, func(Record, Hello) bool {
			return false
		})
		m.Done()
		if rejected := m.Rejection != ""; rejected != step.rejected {
			t.Errorf("start %d: rejected = %v: %s", step.said.Count, rejected, m.Rejection)
		}
	}
	if known := b.Get("id"); known.Start != second.NewestStart() {
		t.Errorf("start %+v is known, not %+v", known.Start, second.NewestStart())
	}
}

// While a newer start is being judged, the known start is accepted without delay. The newer start
// is rejected and reported only once.
func TestKnownStartDoesNotWait(t *testing.T) {
	b := NewTable()
	hello := func(l storage.Starts) Hello { return Hello{Replica: Replica{Name: "other"}, Starts: l} }
	first := storage.Starts{}.Next()
	greet(t, b, "id", hello(first))
	copied := hello(first.Next())
	for _, isNew := range []bool{true, false} {
		m := b.Meet("id", copied, func(known Record, _ Hello) bool {
			greet(t, b, "id", hello(first))
			return known.Start == first.NewestStart()
		})
		m.Done()
		if m.Rejection == "" || m.IsNew != isNew || m.Changed != isNew {
			t.Errorf("new %v: %+v", isNew, m)
		}
	}
}
