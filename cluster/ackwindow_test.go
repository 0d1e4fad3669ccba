package cluster

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
)

// A replica answers OK to only a limited number of changes before they are applied. The next change waits, and is
// pending after the commit timeout. No read waits for a pending change, but it is applied later.
func TestReplicaIsNotFarAhead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.Limits.RegisterWindow = journal.MaxUnapplied
		cfg.CommitTimeout = 100 * time.Millisecond
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		first, second := session(t, r, 1), session(t, r, 2)
		awaitApplied(t, r)
		disk.hang()
		for n := range journal.MaxUnapplied {
			register(t, []*journal.Session{first, second}[n%2], topicChange(n).Topic, "")
		}
		acked := r.journal.Acked.Load()
		if pending, err := first.Register("over", ""); !pending || err != nil {
			t.Fatalf("pending %v, error %v", pending, err)
		}
		if now := r.journal.Acked.Load(); now != acked {
			t.Errorf("change %d counts as acknowledged, want %d: a read would wait for it", now, acked)
		}
		disk.repair()
		awaitApplied(t, r)
		if !lists(read(t, r), "over", 1) {
			t.Error("registered, but not listed")
		}
		register(t, second, "again", "")
	})
}
