package duties

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestNewlyLost(t *testing.T) {
	known := []fsm.Replica{{ID: "leader"}, {ID: "silent"}, {ID: "removed"}, {ID: "removed silent"},
		{ID: "lost", Lost: true}, {ID: "lost removed", Lost: true}}
	servers := map[string]raft.Server{"leader": {}, "silent": {}, "lost": {}, "newcomer": {}}
	got := ""
	for _, r := range newlyLost(known, []string{"silent", "removed silent", "lost", "newcomer"}, servers) {
		got += r.ID + ", "
	}
	if want := "silent, removed, removed silent, "; got != want {
		t.Errorf("lost: %s want %s", got, want)
	}
}
