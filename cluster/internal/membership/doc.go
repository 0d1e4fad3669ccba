// Package membership lets this replica join a cluster, bootstrap a new one, or leave its cluster.
//
// A replica without a cluster is called blank, and the replicas that bootstrap a cluster together are its
// founders. Form waits until a leader adds this replica, or bootstraps a new cluster once enough
// founders have pledged themselves to it; see pledges.go. A blank replica joins only a cluster that it has
// found at its own join addresses, so clusters are never merged or split by accident. If that cluster encrypts
// its gossip, FetchKeys gets the keys over the cluster port. WaitingFor tells an operator what is missing
// at any point.
//
// Report publishes the signs that this replica is in the wrong cluster: another cluster expects a
// member at its address, or copies of its data path are running.
//
// Join and Leave implement the operator's commands. Both may end with a restart that discards the
// replica's data and gives it a new ID. storage.Phase defines the phases of a replica, and each transition
// is durable before it takes effect.
//
// The caller runs Form, WatchPeers and Report. The leader's side of adding and removing replicas is in
// the roster package.
package membership
