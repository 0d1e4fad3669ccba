// Package gossip discovers other replicas and exchanges metadata with them, using hashicorp/memberlist.
//
// Start listens for gossip, and Gossip.KeepJoining keeps contacting the join addresses and the last known
// addresses of missing replicas. Each node announces a Meta of at most 512 bytes with its replica's ID,
// name, cluster and addresses. Announcements that are accepted are passed to Callbacks.Learn and then
// listed in Members.
//
// IP addresses are reused across clusters, so a replica never joins an address blindly. It first reads
// the member list there without merging it, which this package calls a peek. A member joins only its own
// cluster. A replica that has no cluster yet (a "blank" one) joins only what it finds at its own join
// addresses, and Survey reports what that is. Nodes of any other cluster are always rejected. If such a
// node is already listed, nothing more is sent to it.
//
// Any program can send to the gossip port. A guard in front of memberlist therefore passes on only
// messages that a replica could have sent, in bounded numbers and sizes, and only nodes with plausible,
// correctly signed metadata are listed. Encrypted messages are bounded in size but not inspected, since
// only a holder of the key can make memberlist decrypt one.
//
// Gossip is only a hint, and may be late or wrong. Raft's configuration decides who is a member of the
// cluster.
package gossip
