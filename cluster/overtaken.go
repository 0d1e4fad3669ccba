package cluster

import (
	"errors"
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// checkOvertaken returns an error if a drain or a tombstone that the registry has applied had no effect, although
// its nsqd is registered here. That happens when the write overtakes what the sessions have held back.
func (n *Node) checkOvertaken(c fsm.Change) error {
	if c.Kind != fsm.KindDrain && c.Kind != fsm.KindTombstone {
		return nil
	}
	state := n.registry.State()
	for _, s := range n.sessions.All() {
		nsqd, hasTopic := s.Has(c.Topic)
		switch {
		case nsqd.Node() != c.Name:
		case c.Kind == fsm.KindDrain && !isDrained(state, nsqd.Producer()):
			return api.ErrNotCommitted
		case c.Kind == fsm.KindTombstone && hasTopic && !isTombstoned(state, c.Topic, nsqd.Producer()):
			return errors.Join(api.ErrNotCommitted, api.ErrLocalOnly) // The view has the tombstone.
		}
	}
	return nil
}

func isDrained(state *fsm.State, nsqd fsm.ProducerKey) bool {
	return slices.ContainsFunc(state.Drained(), func(d fsm.Drained) bool { return d.Producer == nsqd })
}

func isTombstoned(state *fsm.State, topic string, nsqd fsm.ProducerKey) bool {
	for e := range state.Tombstones {
		if e.Topic == topic && e.Producer == nsqd {
			return true
		}
	}
	return false
}
