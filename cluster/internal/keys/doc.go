// Package keys manages the secrets that all replicas of a cluster share.
//
// Keys consists of two key rings. A replica uses a key from the Members ring to authenticate each
// handshake on the cluster port, and to sign its gossip metadata. A key from the Gossip ring, which may
// be empty, encrypts gossip. Each replica keeps its copy of the keys in a Store.
//
// The leader's Distributor changes the keys in steps, and takes a step only after every server has
// confirmed the previous one. Replicas are therefore at most one step apart, and adjacent steps are
// always compatible, so a rotation causes no downtime.
//
// Keys are never logged, and never stored in Raft's log or snapshots.
package keys
