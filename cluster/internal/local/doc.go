// Package local makes a replica that cannot commit behave like an nsqlookupd with a memory. It is
// used with -without-quorum=overlay.
//
// Registrations are soft state: a replica knows first-hand, from its own connections, everything that
// an nsqlookupd in its place would know. Raft and the disk add to that knowledge, and never stand in
// its way. A State is in one of three phases, and phase.go holds all transitions between them:
//
//	replicating   Reads use the replicated registry, plus this replica's pending registrations.
//	alone         The replica cannot commit. Sessions hold their additions back, and reads use the view.
//	rejoining     The replica commits again and has sent the net effect of what was held back. Reads use
//	              the view until the registry lists nothing that the view has dropped.
//
// The view is a private copy of the last known registry in which every replica is lost, and a new
// incarnation of this replica has the live sessions. The registry's own rules for orphans then let
// first-hand knowledge win. The State does the leader's duties for the view: it expires second-hand
// nsqds and tombstones by the local clock. The replicated registry is changed only through the journal.
//
// The package starts no goroutines; the caller runs State.Run.
package local
