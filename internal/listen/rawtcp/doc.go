// Package rawtcp lowers the cost of reads and writes that do not have to wait, on accepted TCP
// connections.
//
// The net package prepares for every call to block. It announces the system call to the Go scheduler,
// which on a busy server keeps polling every 20 µs and moving work to other threads. Calls on a
// non-blocking socket cannot block, so this package makes them without the announcement. The net
// package still handles waiting, deadlines and Close.
//
// The package takes effect only on Linux. It is also disabled under the race detector, which relies
// on the syscall package to learn that a write happens before the matching read.
package rawtcp
