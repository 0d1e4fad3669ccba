// Package servers describes the servers of a Raft cluster, as one replica sees them.
//
// Configuration reports which replicas are servers and which of them vote. Leadership reports the
// current leader as a Term, and callers can wait for that Term to end. Directory maps IDs to names and
// roles.
//
// The caller runs Leadership.Follow. Raft keeps running, so any result may be out of date by the
// time the caller uses it.
package servers
