// Package peers holds what this replica knows of the others, and decides which of them are alive.
//
//	replica.go   Replica, which describes one; greetings, peers.json and the status have it
//	book.go      Book, with a Record for each other replica; file.go: peers.json
//	addresses.go where replicas listen whose names do not resolve
//	hello.go     Hello, what a replica says in a greeting; stats.go: Stats, how it does
//	history.go   Book.Meet, which accepts a greeting, or refuses a replica on an older copy of its data path
//	calls.go     the results of calls and of Raft's heartbeats
//	lookout.go   Lookout: which replicas are alive; liveness.go has the rule
//	survey.go    the same for all replicas at once; statsof.go: their Stats
//	heard.go     what other replicas have said, of themselves and of those that do not answer
//
// Greetings, calls and gossip feed the Book. So an id is enough to reach a replica, and any address
// may change. Lookout goes by the Book and by gossip, and asks the replicas. Whatever depends on
// the life of a replica asks Lookout.
//
// The package opens no connection. Lookout.Run is the only goroutine, and the caller's.
package peers
