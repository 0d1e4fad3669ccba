package gossip

import (
	"cmp"

	"github.com/hashicorp/memberlist"
)

// NodeMeta implements memberlist.Delegate.
func (g *Gossip) NodeMeta(int) []byte {
	me := g.callbacks.Describe()
	b, err := me.encode()
	if err != nil {
		return nil
	}
	// If the metadata leaves no room for a signature, send the metadata unsigned. A cluster that
	// requires signatures then learns about this replica only through the cluster port.
	if g.callbacks.Keys == nil || len(b) > maxUnsealed {
		return b
	}
	// A replica receives a cluster's keys before it becomes a member. If it restarts in between, it
	// may already be a server, whose announcements must be signed.
	cluster := cmp.Or(me.Cluster, g.callbacks.Keys.Cluster())
	return seal(b, g.callbacks.Keys.Get(cluster).Sign(signed(g.name, g.at, b)...))
}

// NotifyMsg implements memberlist.Delegate. Replicas send no user messages.
func (*Gossip) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (*Gossip) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (*Gossip) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (*Gossip) MergeRemoteState([]byte, bool) {}

// NotifyJoin implements memberlist.EventDelegate. It is called under memberlist's lock.
func (g *Gossip) NotifyJoin(n *memberlist.Node) { g.observe(n) }

// NotifyUpdate implements memberlist.EventDelegate.
func (g *Gossip) NotifyUpdate(n *memberlist.Node) { g.observe(n) }

// NotifyLeave implements memberlist.EventDelegate.
func (g *Gossip) NotifyLeave(n *memberlist.Node) {
	g.members.setGone(n.Name)
	g.JoinSoon()
}

// observe passes a new or changed node to Callbacks.Learn and to Members.
func (g *Gossip) observe(n *memberlist.Node) {
	m, err := decodeMeta(n.Meta)
	if err != nil {
		g.log.Warn("gossip: ignoring a node that is not a raftlookupd replica", "node", n.Name, "error", err)
		return
	}
	seen := Member{Meta: g.asListed(m), Node: n.Name, Gossip: n.Address(), Alive: true}
	if before := g.members.node(n.Name); !before.Alive || before.Cluster != m.Cluster {
		g.noteArrival(m)
	}
	// Call Learn first, because updating Members wakes goroutines that dial the replica.
	g.callbacks.Learn(seen)
	g.members.Put(seen)
}

// noteArrival is called when another replica appears or joins a cluster. If this replica has no
// cluster yet, noteArrival makes KeepJoining survey the join addresses again.
func (g *Gossip) noteArrival(m Meta) {
	switch {
	case g.callbacks.Describe().Cluster != "":
	case m.Cluster != "":
		g.outdateSurvey()
	default:
		g.JoinSoon()
	}
}
