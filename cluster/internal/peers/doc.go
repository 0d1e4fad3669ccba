// Package peers tracks what this replica knows about the other replicas, and decides which are alive.
//
// A Table holds a Record for each replica. Handshakes, the results of calls and gossip all keep the
// recorded addresses up to date. An ID is therefore enough to reach a replica, even if its addresses
// change. The Table also remembers each replica's history of starts, which lets Table.Meet reject a
// replica that runs on a copied or outdated data path.
//
// A FailureDetector combines the Table with gossip and with probes. Every decision that depends on
// whether a replica is alive goes through the FailureDetector, so those decisions never contradict
// each other.
//
// The package opens no connections. The caller runs Table.SaveLoop and FailureDetector.Run.
package peers
