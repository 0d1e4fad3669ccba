// Package overlay lets a replica's reads include its own pending changes while there is no quorum
// to commit them.
//
// An Overlay is a private copy of the replicated registry with the journal's changes applied as if
// they were committed. Reads switch to the Overlay when the replica has had no leader for two
// seconds (the constant After), or when a read has timed out without any entry being committed.
// Reads switch back once every change that clients may have seen is committed. The replicated
// registry is never modified.
//
// The package starts no goroutines; the caller runs Overlay.Run.
package overlay
