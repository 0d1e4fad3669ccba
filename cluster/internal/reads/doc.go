// Package reads decides what a replica must have applied before it serves a read, and measures how
// stale its registry may be.
//
// A local read waits only for the changes that this replica has acknowledged. Stronger consistency
// levels first get a read index from the leader. The same mechanism, run periodically, yields the
// replica's freshness and tells whether it is connected to the leader.
//
// The caller runs KeepFresh and the two batchers, and routes the RPCs of other replicas
// to the handlers from RegisterHandlers.
package reads
