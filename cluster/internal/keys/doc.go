// Package keys manages the secrets that all replicas of a cluster share.
//
// Keys consists of two rings. With a key of Members, a replica authenticates itself in each handshake on
// the cluster port, and signs its gossip metadata. A key of Gossip encrypts gossip; that ring may be
// empty. Each replica keeps its copy in a Store.
//
// The leader's Distributor changes the keys in steps, and takes a step only after every server has
// confirmed the previous one. Replicas are therefore at most one step apart, and adjacent steps are
// always compatible, so a rotation causes no downtime.
//
// Keys are never logged, and never stored in Raft's log or snapshots.
package keys
