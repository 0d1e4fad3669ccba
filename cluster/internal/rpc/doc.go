// Package rpc implements the calls that replicas make to each other outside Raft.
//
// Client and Server exchange small HTTP requests over the cluster port, addressed by replica ID. The
// result of each GET feeds the peer table's view of which replicas are alive. Other packages register
// most of the handlers. This package provides the handlers for distributing keys and for probing a
// link.
//
// Forwarder and ServeJournal carry a follower's batches to the leader. Results come back in the order in
// which the batches were sent, and are the same errors that the follower would get from its own Raft.
// Any other error means that the batch may or may not have been committed.
package rpc
