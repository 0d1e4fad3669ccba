package cluster

import (
	"context"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// maxResyncTopics is the most topics that are resynced one by one. Each takes a commit, and makes
// every replica visit all its sessions.
const maxResyncTopics = 32

// Resync makes every replica register its connected nsqds again for the given topics; see
// local.Sessions.Resync. It blocks until this replica has queued its own registrations.
//
// Resync covers all topics instead if it is given none, fsm.AllTopics or very many, and while the
// replicas run different versions, because 0.4.0 ignores the resync of a single topic.
func (n *Node) Resync(ctx context.Context, topics ...string) error {
	r, err := n.attached(ctx)
	if err != nil {
		return err
	}
	if len(topics) == 0 || len(topics) > maxResyncTopics || r.versionsDiffer() {
		topics = []string{fsm.AllTopics}
	}
	for _, topic := range topics {
		if err := r.Change(ctx, fsm.Resync(topic)); err != nil {
			return err
		}
	}
	return nil
}

// versionsDiffer reports whether any member may run another version than this replica.
func (r *Replica) versionsDiffer() bool {
	for id := range r.servers.All() {
		if id != r.data.ID && r.peers.Get(id).Version != r.cfg.Version {
			return true
		}
	}
	return false
}
