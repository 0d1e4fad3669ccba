package httpapi

import (
	"encoding/json"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// nsqlookupd encodes /debug from a map, which sorts its keys. A colon follows the topic in each.
func TestDebugIsSortedByKey(t *testing.T) {
	f := newFakeReplica(t)
	topics := []string{"a", "a#ephemeral", "a-b", "a-b-c", "a-bc", "a1", "a_b", "ab", "b", "b.1"}
	for _, address := range []string{"one", "two"} {
		session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: address}))
		for _, topic := range topics {
			f.apply(t, fsm.Register(session, topic, "c"))
			f.apply(t, fsm.Register(session, topic, "c1"))
		}
	}
	got := askFrom(New(Config{Replica: f}), "192.0.2.1", "GET /debug", "").Body.Bytes()
	var rows map[string][2]debugRow
	err := json.Unmarshal(got, &rows)
	if want := encodeKnown(rows); err != nil || string(got) != string(want) || len(rows) != 1+3*len(topics) {
		t.Errorf("%d keys, %v\n got %s\nwant %s", len(rows), err, got, want)
	}
}
