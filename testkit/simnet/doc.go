// Package simnet is an in-memory network for tests, designed to run inside a testing/synctest bubble.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// A Network holds Machines, each with a hostname and IP addresses. A Process runs on a machine and owns sockets. A
// Process implements host.Network, so any code that takes a host.Host can run on it:
//
//	n := simnet.New(1)
//	a, b := n.Add("a", "10.0.0.1"), n.Add("b", "10.0.0.2")
//	l, _ := a.Host().Listen("tcp", ":80")
//	c, _ := b.Host().DialContext(ctx, "tcp", "a:80")
//	n.Partition(a)
//
// Faults are properties of the Link from one machine to another, of a machine (PowerOff, SetDNS), or of a process
// (Kill, Pause).
//
// Streams behave like Linux's TCP as an application sees it. A write returns once it is buffered. Lost segments are
// retransmitted with exponential backoff, so a connection survives a short partition and resumes some time after
// the partition heals. Keepalives detect a dead peer. A socket that is closed with unread data, or that receives
// data after it was closed, resets the connection. A closed port refuses connections, whereas a missing machine is
// silent. Congestion control, the listen backlog and ICMP errors for UDP are not modeled.
//
// Every call that blocks counts as "durably blocked" for synctest, and the package starts no long-lived goroutines.
// The seed fixes the random draws of each link, but not the order in which goroutines consume them. All methods are
// safe for concurrent use.
package simnet
