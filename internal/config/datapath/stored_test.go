package datapath

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// The identity lists a new peer only after some seconds, and the replica may be stopped before that.
func TestStoredPeerThatHasJustJoined(t *testing.T) {
	dir := t.TempDir()
	writeIdentity(t, dir, `{"cluster_id":"c"}`)
	table := `{"peers":[{"id":"a","gossip":"a:1"},{"id":"b"}]}`
	if err := os.WriteFile(filepath.Join(dir, "peers.json"), []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, peers := Stored(dir); !slices.Equal(peers, []string{"a:1"}) {
		t.Errorf("peers %q", peers)
	}
}
