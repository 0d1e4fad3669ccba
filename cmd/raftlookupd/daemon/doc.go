// Package daemon assembles a raftlookupd from a replica (the cluster package), nsqlookupd's TCP protocol (the
// tcpproto package) and the HTTP API (the httpapi package). No other package connects the three.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// A Daemon starts in four steps. When its replica has left or joined a cluster, the Daemon repeats the steps on
// the same ports:
//
//  1. It opens its client ports, so that a port conflict is reported before the log is read. At the first start, it
//     waits briefly for a previous process to release the data path and the ports.
//  2. It builds the node, which needs no disk, and the servers on it.
//  3. It attaches the replica to the node, in the background. Connections wait in the kernel's backlog meanwhile,
//     but not for a disk that is unusable; see cluster.Node.AwaitServing.
//  4. It serves. At shutdown it disconnects nsqds and then drains HTTP requests, so that no change arrives while the
//     replica is closing. The nsqds' sessions stay in the registry.
//
// nsqlookupd needs only two ports and no data directory, and a standalone replica must start wherever nsqlookupd
// would. If necessary, the daemon therefore keeps its data in a temporary directory, or moves its cluster ports to
// loopback. Each fallback is reported as a finding for as long as the daemon runs.
//
// A Daemon reaches the network and syncs its files only through a host.Host, and a process may run several daemons. Run
// waits for the goroutines that it starts, except those that a hung disk may block.
package daemon
