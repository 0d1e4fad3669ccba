// Package membership makes this replica join or found a cluster, and leave it again.
//
// A replica without a cluster is called blank. Form waits until a leader adds it, or bootstraps a new
// cluster once all expected founders have confirmed that they are blank too. A blank replica consents only
// to a cluster that it has found at its own join addresses, so clusters are never merged or split by
// accident. If gossip there is encrypted, FetchKeys gets the keys over the cluster port. WaitingFor tells
// an operator what is missing at any point.
//
// Join and Leave implement the operator's commands. Both may end with a restart that discards the
// replica's data and gives it a new ID. storage.Phase defines the phases of a replica, and each transition
// is durable before it takes effect.
//
// The caller runs Form and Remember. What a leader does about other replicas belongs to package duties.
package membership
