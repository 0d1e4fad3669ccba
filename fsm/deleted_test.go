package fsm

import (
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// TestDeleted checks Outcome.Deleted for each kind of change.
func TestDeleted(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	s := a.identify(nsqd("h"))
	a.send(Register(s, "t", "x#ephemeral"), CreateChannel("t", "c"), CreateChannel("t", "d"), CreateTopic("u"),
		CreateTopic("v"))
	for _, c := range []struct {
		change Change
		want   []Deletion
	}{
		{CreateTopic("w"), nil},
		{DeleteChannel("t", "c"), []Deletion{{"t", "c"}}},
		{DeleteChannel("t", "c"), nil},
		{Unregister(s, "t", "d"), nil},
		{Unregister(s, "t", "x#ephemeral"), []Deletion{{"t", "x#ephemeral"}}},
		{PruneChannel("t", "d"), []Deletion{{"t", "d"}}},
		{PruneChannel("t", "d"), nil},
		{Prune("t"), nil}, // held
		{Prune("u"), []Deletion{{"u", ""}}},
		{DeleteTopic("t"), []Deletion{{"t", ""}}},
		{DeleteTopic("t"), nil},
		{DeleteTopic(AllTopics), []Deletion{{AllTopics, ""}}},
	} {
		if o := a.apply(journalEntry(a.Header, c.change)); !slices.Equal(o.Deleted, c.want) {
			t.Errorf("%+v: deleted %v, want %v", c.change, o.Deleted, c.want)
		}
		a.First++
	}
}

// A Prune can be told from a client's deletion in the same entry, also after a snapshot.
func TestPruneIsNotRequested(t *testing.T) {
	l := newTape(t)
	l.decide(RaiseFormat(MaxFormat))
	a := l.journal("a")
	a.send(CreateChannel("p", "c"), CreateChannel("d", "pruned"), CreateChannel("d", "deleted"))
	o := a.apply(journalEntry(a.Header,
		Prune("p"), PruneChannel("d", "pruned"), DeleteChannel("d", "deleted"), DeleteTopic("d")))
	if want := []Deletion{{"d", "deleted"}, {"d", ""}}; !slices.Equal(o.Requested, want) || !o.ClientDeleted {
		t.Errorf("requested %v (%v), want %v", o.Requested, o.ClientDeleted, want)
	}
	for _, r := range []*Registry{l.r, restored(t, snapshot(t, l.r.State()))} {
		var pruned []Deletion
		for _, record := range r.State().History(history.Filter{}) {
			if record.Pruned {
				pruned = append(pruned, Deletion{record.Topic, record.Channel})
			}
		}
		if want := []Deletion{{"p", ""}, {"d", "pruned"}}; !slices.Equal(pruned, want) {
			t.Errorf("pruned %v, want %v", pruned, want)
		}
	}
}
