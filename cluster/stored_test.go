package cluster

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// A replica whose disk takes no writes serves the stored registry only as far as a start would.
func TestReadStored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.NameGiven = true
		r := openReady(t, cfg)
		change(t, r, fsm.CreateTopic("before"))
		last := r.raft.LastIndex()
		change(t, r, fsm.CreateTopic("after"))
		var entry raft.Log
		if err := r.stores.Log.GetLog(last+1, &entry); err != nil {
			t.Fatal(err)
		}
		mustClose(t, r)
		check := func(what string, cfg Config, want ...string) {
			t.Helper()
			_, stored, err := readStored(cfg)
			var got []string
			if stored != nil {
				got = stored.TopicNames()
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s: topics %q, want %q; error %v", what, got, want, err)
			}
		}
		check("its own data", cfg, "after", "before")

		other := cfg
		other.Name = "r2"
		if _, stored, err := readStored(other); stored != nil || err == nil {
			t.Errorf("another replica's data: error %v", err)
		}
		other.NameGiven = false
		check("another hostname", other, "after", "before")

		stores, closeStores := storesOf(t, cfg.DataPath)
		unusable := entry
		unusable.Data = fsm.Header{Replica: r.ID(), Incarnation: 1, First: 1}.AppendEntry(nil, 1, []byte{0x7f})
		entry.Index++
		if err := stores.Log.StoreLogs([]*raft.Log{&unusable, &entry}); err != nil {
			t.Fatal(err)
		}
		closeStores()
		check("an unusable entry", cfg, "before")

		data, _, closeData := dataOf(t, cfg.DataPath)
		if err := data.Enter(storage.Leaving, func(*storage.Identity) {}); err != nil {
			t.Fatal(err)
		}
		closeData()
		check("a replica that is leaving", cfg)
	})
}
