package cluster

import (
	"errors"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// A change that needs a newer log format is rejected until the leader has put that format in force.
func TestChangeNeedsItsFormat(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newUnformedCluster(t, 3, nil)
		drain := fsm.Drain("nsqd:4151", "")
		refused(t, c.replicas[0].Change(t.Context(), drain), api.ErrRefused, "upgrade every replica first")
		for _, r := range c.replicas {
			awaitFormat(t, r)
			if s := r.Status(t.Context()); s.Registry.EntryFormat != duties.KnownFormat {
				t.Errorf("%s reports format %d", s.Name, s.Registry.EntryFormat)
			}
		}
		if err := c.leader().Change(t.Context(), drain); !errors.Is(err, fsm.ErrNodeUnknown) {
			t.Errorf("a drain afterwards: %v", err)
		}
		for _, m := range c.leader().Status(t.Context()).Members {
			if m.EntryFormat != duties.KnownFormat {
				t.Errorf("%s supports format %d", m.Name, m.EntryFormat)
			}
		}
	})
}
