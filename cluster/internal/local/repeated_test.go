package local

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestDeletions(t *testing.T) {
	var d deletions
	start := time.Now()
	d.observe(&fsm.Outcome{Replica: "b", Deleted: []fsm.Deletion{{Topic: "t", Channel: "c"}, {Topic: "u"}}}, "a", start)
	d.observe(&fsm.Outcome{Replica: "a", Deleted: []fsm.Deletion{{Topic: "own", Channel: "c"}}}, "a", start)
	for _, c := range []struct {
		topic, channel string
		after          time.Duration
		want           bool
	}{
		{"t", "c", 0, true},
		{"t", "c", deletionKept - 1, true},
		{"t", "c", deletionKept, false},
		{"t", "d", 0, false},
		{"u", "any", 0, true}, // A channel is deleted with its topic.
		{"own", "c", 0, false},
		{"v", "c", 0, false},
	} {
		if got := d.includes(c.topic, c.channel, start.Add(c.after)); got != c.want {
			t.Errorf("%s/%s after %s: %v, want %v", c.topic, c.channel, c.after, got, c.want)
		}
	}
	if d.ignoreRepeated(api.ErrNotCommitted, fsm.DeleteChannel("t", "c"), start) == nil {
		t.Error("a repeated deletion has succeeded without a commit")
	}
	d.observe(&fsm.Outcome{Replica: "b", Deleted: []fsm.Deletion{{Topic: fsm.AllTopics}}}, "a", start)
	if !d.includes("v", "c", start) {
		t.Error("all topics were deleted, and v/c is not among them")
	}
}

func TestDeletionsAreBounded(t *testing.T) {
	var d deletions
	now := time.Now()
	for i := range maxDeletions + 2 {
		d.observe(&fsm.Outcome{Deleted: []fsm.Deletion{{Topic: "t", Channel: fmt.Sprint(i)}}}, "a", now)
	}
	if len(d.recent) != maxDeletions || d.includes("t", "1", now) || !d.includes("t", "2", now) ||
		!d.includes("t", fmt.Sprint(maxDeletions+1), now) {
		t.Errorf("%d are kept, or not the newest", len(d.recent))
	}
}
