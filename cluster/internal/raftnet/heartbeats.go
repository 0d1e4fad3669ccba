package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// busyPoll is how often a heartbeat that Raft's main loop does not take looks whether that loop writes entries.
const busyPoll = 10 * time.Millisecond

// SetHeartbeatHandler implements raft.Transport. It does nothing, so that heartbeats go through Raft's main loop like
// all other requests.
//
// It works around issue 695 of hashicorp/raft: the handler changes the term while the main loop writes entries of the
// old term. The follower then acknowledges these to the old leader, though it already follows a new one, and the logs
// may differ for ever. TestPlainHeartbeatOvertakesAWrite in package librarybugs shows the issue.
func (*Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// isHeartbeat reports whether a request is one of the library's heartbeats.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && req.LeaderCommitIndex == 0
}

// whileWriting answers a heartbeat while Raft's main loop writes entries, as that loop would.
// Otherwise a leader would lose its lease whenever the disks of its followers take longer for a
// write than -raft-timeout.
//
// It changes nothing, and answers only in the term that this replica is in. The main loop cannot
// enter another one before its write ends. ok is false when there is no such write, or when it
// began or ended meanwhile.
func (t *Transport) whileWriting(beat *raft.AppendEntriesRequest) (answer raft.RPCResponse, ok bool) {
	server, write := t.raft(), t.disk.Writing()
	if server == nil || write == nil || server.State() != raft.Follower || server.CurrentTerm() != beat.Term {
		return answer, false
	}
	answer.Response = &raft.AppendEntriesResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		Term:      beat.Term,
		LastLog:   server.LastIndex(),
		Success:   true,
	}
	return answer, t.disk.Writing() == write
}
