package nsqds

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

// /debug has one row for each name, in any order. A forgotten row would let --prune delete that name.
func TestHoldersKeepEveryRow(t *testing.T) {
	h := Holders{}
	for _, port := range []int{4150, 5150} {
		n := unlisted(client.Producer{BroadcastAddress: "a", TCPPort: port, HTTPPort: port + 1})
		h.add(n, "t", "first")
		h.add(n, "t", "second")
		h.add(n, "t")
	}
	for channel, want := range map[string]int{"": 2, "first": 2, "second": 2, "other": 0} {
		if got := h.Of("t", channel); len(got) != want {
			t.Errorf("channel %q has %d holders, want %d", channel, len(got), want)
		}
	}
}
