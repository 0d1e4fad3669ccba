// Package gossip finds the other replicas, and tells them what this one is.
//
// Start begins to listen with hashicorp/memberlist. Gossip.KeepJoining joins the seeds and the known addresses of
// missing replicas until its context ends. Each node of the list carries a Meta of at most 512 bytes: the id, the
// name, the cluster and the addresses of its replica. What arrives becomes a Member: first the owner learns of it,
// then Members lists it, which others read.
//
// IP addresses are reused across clusters, so a replica never joins an address blindly. It first peeks
// at the member list there, which changes nothing on either side. A member joins only its own cluster.
// A blank replica joins only what it finds at its own join addresses, and Survey reports that. Nodes of
// any other cluster are rejected however they arrive, and shunned if they were listed already.
//
// Any program that reaches the port may send. So memberlist receives only what a replica may have sent, in bounded
// numbers and sizes (guard.go, messages.go). It lists only nodes that look like replicas (alive.go), with the right
// signature (signature.go). Encrypted messages pass unread: they are bounded as they come in, and only a holder of the
// key can make memberlist inflate one.
//
// Gossip is a hint, and may be late or wrong. It does not decide who is a member of the cluster.
// What it needs to know of this replica it asks through Callbacks. The caller owns the goroutine of
// KeepJoining; memberlist owns its own, until Close.
package gossip
