// Package elections makes elections short where Raft's own rules would be slow.
//
// Succession elects a new leader at once when the process of the leader has ended. Access elects
// another one when the leader accepts no new connections. Timeout gives elections the time that
// this replica's disk needs.
//
// None of them changes the rules of Raft: they only decide when a replica stands for election, and
// how long it waits for votes.
package elections
