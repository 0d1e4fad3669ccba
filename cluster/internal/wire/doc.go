// Package wire connects this replica to the others, over the cluster port.
//
// Each connection begins with a greeting, in which both sides name themselves, their cluster and
// the history of their data path:
//
//	port.go      Port accepts connections, and hands each to the handler of its kind; conn.go: what it knows of a connection
//	reach.go     Port.Reach connects to a replica by its id; tls.go: to one address, with TLS or without; tcp.go: opens the connection
//	greeting.go  the messages, and how they are encoded
//	accepter.go  what the accepter does with them, from top to bottom; dialer.go: what the dialer does
//	proof.go     how both sides prove that they are part of the cluster, and what they may do without
//	judge.go     refuses a replica on an older copy of its data path, which ends then
//
// A connection then has one of three kinds:
//
//	KindRaft     Transport and Stream, Raft's own network: transport.go sends, serve.go receives; intake checks what comes in
//	KindJournal  Forwarder and ServeJournal, which bring batches of changes to the leader: forward.go
//	KindCall     Client and Server, small questions by HTTP: calls.go; those about keys: keycalls.go and keyserver.go
//
// Large messages have deadlines on progress, not on their end: progress.go and raftconn.go.
//
// Package peers knows the addresses, and learns from each greeting and from the result of each call.
//
// The package does not know what Raft's entries mean, which replica leads, or which replicas should be in the cluster.
// It asks Local about this replica. Port owns the goroutines of its connections, and Port.Wait waits for them.
package wire
