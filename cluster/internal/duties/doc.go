// Package duties holds what the leader of a cluster has to do for it.
//
//	term.go           Run: establishes each term, and runs the duties below until the term ends
//	admission.go      adds new replicas as non-voters, a few at a time (newcomers.go); refusals.go tells them why not
//	takeover.go       frees the name of a dead replica for a new one
//	promotion.go      makes voters of non-voters, with hashicorp/raft-autopilot
//	loss.go           declares replicas lost that do not answer heartbeats
//	format.go         puts a format of log entries in force once all servers know it
//	checkpoint.go     commits the registry's fingerprint, so that replicas notice if theirs differs
//	tombstones.go     ends tombstones after their lifetime
//	connected.go      transfers leadership to a voter that reaches more of the others, or commits much faster (quickest.go)
//	progress.go       steps aside if entries do not commit (stall.go), and finds MTU black holes (links.go)
//	reach.go          asks the voters which of the others they reach
//	deadservers.go    removes dead voters and non-voters
//	expiry.go         expires orphans after the grace
//	forget.go         removes unheld ephemeral names and abandoned drains
//	requests.go       carries out what other replicas ask the leader for: removal.go, transfer.go
//	transferwatch.go  closes the replica if a transfer of leadership never ends
//	configuration.go  changes Raft's configuration, one change at a time
//	commands.go       proposes log entries
//
// Package cluster creates a Leader and runs Run, WatchOrphans, ForgetUnused and CleanUpDeadServers as tasks on every
// replica. The last three measure ages on followers too, so that a new leader goes on where the old one was. Only the
// leader acts on them.
//
// Some terms of this package:
//
//	orphan          the session of an nsqd that has lost its replica; it stays listed for the grace, so that there is
//	                no gap until the nsqd has registered at another one
//	checkpoint      a log entry with the fingerprint, a hash, of the leader's registry
//	format          of log entries: the kinds of changes that they may have; newer versions add some
//	reader          a replica that was started not to vote
//
// Each decision is a function of plain values, with a table test. The loops around them only gather the values and
// carry out the result.
//
// The package does not serve clients, and does not know how this replica became part of its cluster.
package duties
