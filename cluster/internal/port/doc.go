// Package port implements the cluster port, over which replicas talk to each other.
//
// A Port accepts and dials connections, and runs a handshake on each of them. Replicas are dialed by
// ID, and the peer table supplies their addresses. When a handshake succeeds:
//
//   - the other side is the replica that the dialer asked for, and is not in a different cluster;
//   - the other side has proved that it holds one of the cluster's keys, if the cluster requires that
//     for this kind of connection;
//   - the other side is not running on an outdated copy of its data path, unless it is an
//     unauthenticated replica that has not joined yet;
//   - the connection uses mutual TLS if either side requires it, and usually if both support it.
//
// The connection then carries Raft requests (package raftnet), forwarded batches or HTTP calls (package
// rpc), according to its kind. This package knows nothing about those protocols, nor about which replica
// is the leader. DESIGN.md explains the trade-offs.
package port
