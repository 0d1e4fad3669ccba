package raftnet

import (
	"errors"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet/intake"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// ServeConn is the port.Handler for port.KindRaft. It returns when the connection or the Transport is
// closed. It does not wait for a request that is stuck on the disk, so that a hung disk cannot delay
// the shutdown of the port.
func (t *Transport) ServeConn(c net.Conn, from port.Peer) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		t.serve(c, from.ID)
	}()
	select {
	case <-done:
	case <-t.closed:
		_ = c.Close()
	}
}

// serve handles the requests on one connection until it closes.
func (t *Transport) serve(raw net.Conn, id string) {
	c := intake.NewConn(t.inbound.Admit(raw, id))
	defer func() { _ = c.Close() }()
	for !t.IsShutdown() {
		request, err := c.Next()
		if err != nil {
			if !errors.Is(err, io.EOF) && !t.IsShutdown() {
				t.logRejected(id, err)
			}
			return
		}
		if c.Respond(t.answer(c, request)) != nil {
			return
		}
		// Part of the snapshot may be unread, so the connection is unusable. The sender closes it
		// too.
		if _, last := request.(*raft.InstallSnapshotRequest); last {
			return
		}
	}
}

// answer validates a request, passes it to Raft, and returns the response.
func (t *Transport) answer(c *intake.Conn, request any) raft.RPCResponse {
	if err := t.check(request, c.ID); err != nil {
		return raft.RPCResponse{Error: err}
	}
	if snapshot, is := request.(*raft.InstallSnapshotRequest); is {
		return t.receive(snapshot, c.ID, c.Snapshot(snapshot.Size, t.incoming.stall))
	}
	if entries, is := request.(*raft.AppendEntriesRequest); is {
		// Leaders that run release 0.3.0 or earlier do not cap the commit index themselves.
		capCommitIndex(entries)
		t.skipCompacted(entries)
		if commitsOutsideTerm(entries) || t.mayTruncate(entries) {
			if err := t.disk.SaveTerm(t.votes, entries.Term); err != nil {
				return raft.RPCResponse{Error: err}
			}
		}
	}
	t.admitCandidate(request)
	return t.deliver(request, nil)
}

// skipCompacted drops the entries of a request that this replica's snapshot already covers, but
// only if the request starts at log index 1. The dropped entries are committed, so they are known
// to match the leader's entries.
//
// hashicorp/raft rejects a request with an entry that it has compacted. The leader normally reacts
// by starting from an earlier entry or by sending a snapshot. If the request already starts at the
// first entry, however, the leader would repeat it forever.
func (t *Transport) skipCompacted(req *raft.AppendEntriesRequest) {
	if req.PrevLogEntry > 0 || len(req.Entries) == 0 || t.snapshots == nil {
		return
	}
	snapshots, err := t.snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return
	}
	covered := snapshots[0].Index
	if covered >= uint64(len(req.Entries)) {
		req.Entries = nil
		req.LeaderCommitIndex = 0
		return
	}
	req.PrevLogEntry = covered
	req.PrevLogTerm = req.Entries[covered-1].Term
	req.Entries = req.Entries[covered:]
}

// mayTruncate reports whether the entries of a request overlap this replica's log.
func (t *Transport) mayTruncate(req *raft.AppendEntriesRequest) bool {
	server := t.raft()
	return server != nil && len(req.Entries) > 0 && req.PrevLogEntry < server.LastIndex()
}

// commitsOutsideTerm reports whether a request carries a commit index while its last entry is from
// a term before the leader's. The leader's term then appears nowhere in the log, so this replica
// must save the term separately in order to remember it after a restart. See storage/DESIGN.md.
func commitsOutsideTerm(req *raft.AppendEntriesRequest) bool {
	lastTerm := req.PrevLogTerm
	if n := len(req.Entries); n > 0 {
		lastTerm = req.Entries[n-1].Term
	}
	return req.LeaderCommitIndex > 0 && lastTerm < req.Term
}

// check logs and returns an error for a request that no correct replica would send. The from
// argument is the sender's ID.
func (t *Transport) check(request any, from string) error {
	server := t.raft()
	// A replica serves connections only once Raft is running, so this happens only in tests.
	if server == nil {
		return nil
	}
	err := intake.Check(request, from, state{server, t.logStore})
	if err != nil {
		t.logRejected(from, err)
	}
	return err
}

// state implements intake.State.
type state struct {
	*raft.Raft
	log raft.LogStore
}

// TermOf implements intake.State.
func (s state) TermOf(index uint64) (uint64, error) {
	if s.log == nil {
		return 0, raft.ErrLogNotFound
	}
	var entry raft.Log
	err := s.log.GetLog(index, &entry)
	return entry.Term, err
}

// checkResponse logs and returns an error if a response carries a term that Raft must not adopt.
func (t *Transport) checkResponse(id raft.ServerID, term uint64) error {
	server := t.raft()
	if server == nil {
		return nil
	}
	err := intake.CheckTerm(term, state{server, t.logStore})
	if err != nil {
		t.logRejected(string(id), err)
	}
	return err
}

// logRejected logs the first rejected message from each replica, and then one per minute.
func (t *Transport) logRejected(id string, err error) {
	if left, ok := t.rejections.Pass(time.Now(), id); ok {
		t.raftLog.Warn("rejected an invalid Raft message",
			"from", id, "error", err, "left_out", left)
	}
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.requests }

// deliver passes a request to Raft's main loop and returns the response. It blocks while that loop
// is busy.
func (t *Transport) deliver(request any, data io.Reader) raft.RPCResponse {
	if _, toLead := request.(*raft.TimeoutNowRequest); toLead && t.disk.DiskFull() != nil {
		// Decline, because a replica with a full disk could not write entries as the leader.
		return raft.RPCResponse{Error: storage.ErrDiskFull}
	}
	var poll <-chan time.Time
	beat, _ := request.(*raft.AppendEntriesRequest)
	if beat != nil && isHeartbeat(beat) {
		ticker := time.NewTicker(busyPoll)
		defer ticker.Stop()
		poll = ticker.C
	}
	answer := make(chan raft.RPCResponse, 1)
	for taken := false; !taken; {
		select {
		case t.requests <- raft.RPC{Command: request, Reader: data, RespChan: answer}:
			taken = true
		case <-poll:
			if a, ok := t.whileWriting(beat); ok {
				return a
			}
		case <-t.waitsForSpace():
			return raft.RPCResponse{Error: storage.ErrDiskFull}
		case <-t.closed:
			return raft.RPCResponse{Error: raft.ErrTransportShutdown}
		}
	}
	select {
	case a := <-answer:
		return a
	case <-t.closed:
		return raft.RPCResponse{Error: raft.ErrTransportShutdown}
	}
}

// Elect makes this replica start an election immediately, as if the leader had transferred
// leadership to it. The other replicas then vote even if they still follow a leader. Elect blocks
// while Raft's main loop is busy.
func (t *Transport) Elect() error {
	return t.deliver(&raft.TimeoutNowRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
	}, nil).Error
}

// waitsForSpace returns a channel on which a receive succeeds while Raft's main loop is blocked on
// a full disk. The main loop accepts no requests during that time.
func (t *Transport) waitsForSpace() <-chan struct{} {
	if t.disk == nil || t.disk.Space == nil {
		return nil
	}
	return t.disk.Space.Blocked
}
