package report

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func TestLongestGone(t *testing.T) {
	var w Watcher
	w.registry.Gone = []findings.GoneNsqd{{At: time.Now()}, {At: time.Now().Add(-time.Hour)}}
	if got := w.LongestGone(); got < time.Hour {
		t.Errorf("got %s, want an hour", got)
	}
}
