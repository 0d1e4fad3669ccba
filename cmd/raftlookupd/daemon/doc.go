// Package daemon assembles a raftlookupd from a replica (package cluster), nsqlookupd's TCP protocol (package tcpproto)
// and the HTTP API (package httpapi). No other package connects the three.
//
// A Daemon starts in four steps, and repeats them on the same ports when its replica has left or joined a cluster:
//
//  1. It opens its TCP ports, so that a port conflict is reported immediately. While a large log is being read,
//     connections wait in the kernel's backlog.
//  2. It opens the replica. This precedes the servers, because they report the replica's name, ID and ports.
//  3. It builds the servers.
//  4. It serves. At shutdown it disconnects nsqds and then drains HTTP requests, so that no change arrives while the
//     replica is closing. The nsqds' sessions stay in the registry.
//
// nsqlookupd needs only two ports and no data directory, and a standalone replica must start wherever nsqlookupd
// would. If necessary it therefore keeps its data in a temporary directory, or moves its cluster ports to loopback.
// It reports each of these fallbacks as a finding for as long as it runs.
//
// A Daemon reaches the network and syncs its files only through a host.Host, and a process may run several daemons. Run
// waits for the goroutines that it starts, except those that a hung disk may block.
package daemon
