// Package elections shortens or repairs elections in three cases that Raft handles poorly.
//
//   - Succession starts an election as soon as a majority sees that the leader's process has exited.
//   - Access replaces a leader that keeps its lease but rejects all new connections.
//   - Timeout lengthens the election timeout while slow disks make elections fail.
//
// These mechanisms only influence when an election starts and which voter starts it. Raft's voting rules
// still decide the outcome, so a wrong guess costs an extra election but never endangers safety.
package elections
