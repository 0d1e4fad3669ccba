// Package rawtcp lowers the cost of reads and writes that do not have to wait, on accepted TCP
// connections.
//
// The net package assumes that any system call may block, and so announces each call to the Go
// scheduler. On a busy server, this makes the scheduler poll every 20 µs and move work to other
// threads. Calls on a non-blocking socket cannot block, so rawtcp makes them without notifying the
// scheduler. With Listener, Go's network poller still does the waiting.
//
// A YieldingListener takes its sockets out of Go's network poller, and decides itself when to wake
// them. That keeps a mass of busy clients from delaying the other sockets of the process, and from
// waking a thread for each command.
//
// The rawtcp package takes effect only on Linux. It is also disabled under the race detector, which
// relies on the syscall package to learn that a write happens before the matching read.
package rawtcp
