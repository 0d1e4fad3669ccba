// Package plainraft runs nodes of hashicorp/raft without the project's code. So a test shows what
// the library does by itself, or what it does with one part of the project. It serves tests.
//
//	node.go    Node
//	client.go  Client, which plays another server
//	faults.go  logs that fail or hang, and what tests of the library and of the project's workarounds share
package plainraft
