// Package peers holds what this replica knows of the others, and decides which of them are alive.
//
//	replica.go   Replica, which describes one; greetings, peers.json and the status have it
//	book.go      Table, with a Record for each other replica; file.go: peers.json
//	addresses.go where replicas listen whose names do not resolve
//	hello.go     Hello, what a replica says in a greeting; stats.go: Stats, how it does
//	history.go   Table.Meet, which accepts a greeting, or refuses a replica on an older copy of its data path
//	calls.go     the results of calls and of Raft's heartbeats
//	lookout.go   FailureDetector: which replicas are alive; liveness.go has the rule
//	survey.go    the same for all replicas at once; statsof.go: their Stats
//	heard.go     what other replicas have said, of themselves and of those that do not answer
//
// Greetings, calls and gossip feed the Table. So an id is enough to reach a replica, and any address
// may change. FailureDetector goes by the Table and by gossip, and asks the replicas. Whatever depends on
// the life of a replica asks FailureDetector.
//
// The package opens no connection. FailureDetector.Run is the only goroutine, and the caller's.
package peers
