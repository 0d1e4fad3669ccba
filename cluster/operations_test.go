package cluster

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestResyncFallsBackToAllTopics(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		check := func(topics int, wantAll bool) {
			t.Helper()
			var names []string
			for i := range topics {
				names = append(names, fmt.Sprint("topic", i))
			}
			if err := r.Resync(t.Context(), names...); err != nil {
				t.Fatal(err)
			}
			want := fsm.AllTopics
			if !wantAll {
				want = names[topics-1]
			}
			var last raft.Log
			err := r.stores.Log.GetLog(r.raft.LastIndex(), &last)
			if err != nil || !bytes.Contains(last.Data, fsm.AppendChange(nil, new(fsm.Resync(want)))) {
				t.Errorf("%d topics: the last entry is %q, want a resync of %q; error %v", topics, last.Data, want, err)
			}
		}
		check(maxResyncTopics, false)
		check(maxResyncTopics+1, true)
		check(1, false)
		check(0, true)
		if err := r.raft.AddNonvoter("unknown-version", "unknown-version", 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		check(1, true)
	})
}
