// Package netlab builds private networks from Linux network namespaces, runs programs in them, and
// injects faults: it cuts and slows links, pauses and kills programs, shifts their clocks and slows
// their disks.
//
// A Lab is a bridge in its own namespace, and each Node is a namespace with an address on that
// bridge. Labs therefore cannot collide with each other or with the host's networks. The caller
// reaches the nodes through Lab.Client, which keeps working when links between nodes are cut.
//
// The package needs root, ip and tc (iproute2) and nft (nftables); Check reports what is missing.
// Everything specific to raftlookupd or NSQ is left to the fleet package. A Lab owns goroutines for
// each running process and for each node with a Distance, and Lab.Close stops them all.
package netlab
