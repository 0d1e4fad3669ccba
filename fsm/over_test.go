package fsm

import (
	"strings"
	"testing"
)

// A client may present an index to another replica, so a state with uncommitted changes must report
// only committed indexes.
func TestStateOverTheLog(t *testing.T) {
	r := New()
	apply := func(first uint64, changes ...Change) *State {
		t.Helper()
		for i, c := range changes {
			h := Header{Replica: "a", Incarnation: 1, First: first + uint64(i)}
			if o, err := r.Apply(r.Head().Index()+1, h.AppendEntry(nil, 1, AppendChange(nil, &c))); err != nil ||
				o.Err != nil {
				t.Fatal(err, o)
			}
		}
		return r.State()
	}
	committed := apply(1, OpenReplica("r1"), CreateTopic("old"), CreateTopic("both"))
	more := apply(4, CreateTopic("new"), CreateChannel("both", "c"))
	both := more.Over(committed)

	if both.Committed() != committed || committed.Committed() != committed {
		t.Error("not over the state of the log")
	}
	if both.Index() != committed.Index() || both.Fingerprint() != committed.Fingerprint() ||
		more.Index() == committed.Index() {
		t.Errorf("index %d, of the log %d", both.Index(), committed.Index())
	}
	for _, key := range []WatchKey{{Topic: "old"}, {Topic: "both"}, {Topic: "new"}, {Topic: AllTopics},
		{Topics: true}, {Nodes: true}, {All: true}} {
		if got, want := both.Modified(key), committed.Modified(key); got != want {
			t.Errorf("%+v: modified at %d, in the log at %d", key, got, want)
		}
	}
	for _, topic := range []string{"both", "new", AllTopics} {
		body, modified := both.LookupModified(topic)
		if want, _ := more.Lookup(topic); body == nil || string(body.JSON) != string(want) ||
			modified != committed.Modified(WatchKey{Topic: topic}) {
			t.Errorf("%s: %v at %d, want %s", topic, body, modified, want)
		}
	}
	if !strings.Contains(string(both.Topics()), `"new"`) || strings.Contains(string(committed.Topics()), `"new"`) {
		t.Errorf("topics %s, in the log %s", both.Topics(), committed.Topics())
	}
}
