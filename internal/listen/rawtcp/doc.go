// Package rawtcp lowers the cost of reads and writes that do not have to wait, on accepted TCP
// connections.
//
// Package net prepares for every call to block. It announces the system call to the Go scheduler,
// which on a busy server keeps polling every 20 µs and moving work to other threads, and it starts
// a timer for every deadline. Calls on a non-blocking socket cannot block, so this package makes
// them without the announcement, and starts the timer only when the socket is not ready. Waiting
// and Close remain those of package net.
//
// The package takes effect only on Linux. It is also disabled under the race detector, which relies
// on package syscall to learn that a write happens before the matching read.
package rawtcp
