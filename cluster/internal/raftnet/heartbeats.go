package raftnet

import (
	"time"

	"github.com/hashicorp/raft"
)

// busyPoll is the interval at which a queued heartbeat checks whether Raft's main loop is busy
// writing entries.
const busyPoll = 10 * time.Millisecond

// SetHeartbeatHandler implements raft.Transport. It ignores the handler, so that heartbeats go
// through Raft's main loop like every other request.
//
// This works around hashicorp/raft issue 695. The handler can change the term while the main loop
// is writing entries of the old term. The follower then acknowledges those entries to the old
// leader although it already follows a new one, and the logs can diverge permanently.
// TestPlainHeartbeatOvertakesAWrite in the librarybugs package demonstrates the bug.
func (*Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// isHeartbeat reports whether a request is one of the library's heartbeats.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && req.LeaderCommitIndex == 0
}

// sendHeartbeat sends a heartbeat, unless this replica has stopped leading the heartbeat's term.
//
// hashicorp/raft sends heartbeats until the follower's replication goroutine ends, which a snapshot
// on a slow link delays by minutes. The follower would keep its former leader for that long, and
// reject every candidate. A withheld heartbeat is not recorded as a failure of the follower.
func (t *Transport) sendHeartbeat(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if server := t.Raft(); server != nil && !leads(server, req.Term) {
		return raft.ErrLeadershipLost
	}
	return t.AppendOnce(id, to, req, resp)
}

// whileWriting responds to a heartbeat on behalf of Raft's main loop while that loop is writing
// entries. Otherwise a leader would lose its lease whenever its followers needed longer than
// -raft-timeout for a write.
//
// This is safe because whileWriting changes no state and responds only in the current term. The
// main loop cannot change the term before its write completes. ok is true only if the same write
// was in progress for the whole call.
func (t *Transport) whileWriting(beat *raft.AppendEntriesRequest) (response raft.RPCResponse, ok bool) {
	server, write := t.Raft(), t.Disk.Writing()
	if server == nil || write == nil || server.State() != raft.Follower || server.CurrentTerm() != beat.Term {
		return response, false
	}
	response.Response = &raft.AppendEntriesResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		Term:      beat.Term,
		LastLog:   server.LastIndex(),
		Success:   true,
	}
	return response, t.Disk.Writing() == write
}
