package search

import "github.com/raftlookupd/raftlookupd/cluster"

// durabilityCheck returns the Instruments.Opened for the node's next start. It checks that the replica
// still has its last vote and every entry that it has applied. It runs before any peer can call, because
// the leader would soon replace what is missing.
func (n *node) durabilityCheck() func(*cluster.Replica) {
	before, _ := n.Inspect()
	if before.Cluster == "" || n.damaged || n.stale {
		return nil
	}
	return func(opened *cluster.Replica) {
		after := opened.Inspect()
		switch {
		case after.ID != before.ID || after.Cluster != before.Cluster: // It has left, or was recovered.
		case after.LastIndex < before.Registry.Index():
			n.group.fail("restarts lose nothing", "%s had applied entry %d, but its log now ends at %d",
				n, before.Registry.Index(), after.LastIndex)
		case after.VotedIn < before.VotedIn && after.Term <= before.VotedIn:
			n.group.fail("restarts lose nothing", "%s has forgotten its vote in term %d, and resumes in term %d",
				n, before.VotedIn, after.Term)
		}
	}
}
