// Package daemon runs a raftlookupd: the replica (package cluster) with nsqlookupd's TCP protocol (tcpproto) and HTTP
// API (httpapi), on the listeners that it opens. Only this package connects the three. The program and the tests of
// whole replicas use it.
//
// A start has four steps, and a replica that has left or joined a cluster repeats them with the same ports:
//
//   - listen opens all TCP ports, so that one in use is reported at once. While a large log is read, connections wait in
//     the kernel's queue.
//   - open starts the replica. That comes first, because the servers tell clients its name, its id and its ports.
//   - build makes the servers.
//   - serve runs them. It ends the connections of nsqds first and then the HTTP requests, so that no change comes in
//     while the replica closes. Sessions stay in the registry.
//
// nsqlookupd needs no folder and only two ports. So a replica that is to have no others goes
// without its own, if it must: its data is in a temporary folder (place.go), and its ports for
// replicas are on loopback (addresses.go). The status tells that for as long as it runs.
//
// Run owns every goroutine that it starts, and returns when all of them have ended. A process may run several daemons.
package daemon
