// Package membership makes this replica part of a cluster, and takes it out again.
//
//	formation.go     Form: waits until a cluster takes this replica in, or forms a new one with others
//	founders.go      which replicas form a new cluster, and which one of them writes its first entry
//	consent.go       which cluster a blank replica agrees to join, and when it agrees to found one
//	others.go        which other replicas gossip reports
//	newcomer.go      asks the leader of a cluster why it does not add this replica
//	waiting.go       WaitingFor: what this replica is waiting for, in a sentence for people
//	join.go          Join: joins the cluster at an address
//	leave.go         Leave, and the restart as a blank replica that follows it
//	keys.go          fetches the keys of the cluster, which encrypted gossip needs; lockedout.go: why a replica refuses this one
//	predecessors.go  lets the first replica that replaces an nsqlookupd form the cluster alone
//	ownaddress.go    warns if this replica gives others an address that only works on its own machine
//
// Package cluster creates a Membership, runs Form and Remember as tasks, and passes its clients' requests to it. The
// phases of a replica, and which may follow which, are those of storage.Phase; each change is durable before it has
// effects.
//
// What a leader does about other replicas is the business of package duties. This package knows it as an interface.
package membership
