package search

import "github.com/raftlookupd/raftlookupd/cluster"

// durabilityCheck returns a callback for Instruments.Opened, to be used at the node's next start. The
// callback checks that the replica still has its last vote and every entry that it has applied. The
// check must run before any peer can call the replica, because the leader would soon resend any missing
// entries and hide the loss.
func (n *node) durabilityCheck() func(*cluster.Replica) {
	before, _ := n.Inspect()
	if before.Cluster == "" || n.damaged || n.stale {
		return nil
	}
	return func(opened *cluster.Replica) {
		after := opened.Inspect()
		switch {
		// The replica's identity changed because it left the cluster or was recovered, so there is
		// nothing to compare.
		case after.ID != before.ID || after.Cluster != before.Cluster:
		case after.LastIndex < before.Registry.Index():
			n.group.fail("restarts lose nothing", "%s had applied entry %d, but its log now ends at %d",
				n, before.Registry.Index(), after.LastIndex)
		case after.VotedIn < before.VotedIn && after.Term <= before.VotedIn:
			n.group.fail("restarts lose nothing", "%s has forgotten its vote in term %d, and resumes in term %d",
				n, before.VotedIn, after.Term)
		}
	}
}
