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

// serve answers the requests of one connection until it closes.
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
		// bytes may be left, and the sender closes the connection too
		if _, last := request.(*raft.InstallSnapshotRequest); last {
			return
		}
	}
}

// answer checks a request, and returns Raft's answer to it.
func (t *Transport) answer(c *intake.Conn, request any) raft.RPCResponse {
	if err := t.check(request, c.ID); err != nil {
		return raft.RPCResponse{Error: err}
	}
	if snapshot, is := request.(*raft.InstallSnapshotRequest); is {
		return t.receive(snapshot, c.ID, c.Snapshot(snapshot.Size, t.incoming.stall))
	}
	if entries, is := request.(*raft.AppendEntriesRequest); is {
		capCommitIndex(entries) // Leaders up to release 0.3.0 do not cap it.
		if commitsOutsideTerm(entries) || t.mayTruncate(entries) {
			if err := t.disk.SaveTerm(t.votes, entries.Term); err != nil {
				return raft.RPCResponse{Error: err}
			}
		}
	}
	return t.deliver(request, nil)
}

// mayTruncate reports whether the entries of a request overlap this replica's log.
func (t *Transport) mayTruncate(req *raft.AppendEntriesRequest) bool {
	server := t.raft()
	return server != nil && len(req.Entries) > 0 && req.PrevLogEntry < server.LastIndex()
}

// commitsOutsideTerm reports whether a request commits entries without leaving an entry of the
// leader's term in the log, from which a restart would recover the term. See storage/DESIGN.md.
func commitsOutsideTerm(req *raft.AppendEntriesRequest) bool {
	lastTerm := req.PrevLogTerm
	if n := len(req.Entries); n > 0 {
		lastTerm = req.Entries[n-1].Term
	}
	return req.LeaderCommitIndex > 0 && lastTerm < req.Term
}

// check returns an error, and logs it, for a request that no sound replica sends. from is the id of the sender.
func (t *Transport) check(request any, from string) error {
	server := t.raft()
	if server == nil { // only in tests without Raft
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

// checkResponse returns an error if a replica answers with a term that Raft must not take over.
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

// logRejected logs the first refused message of a replica, and then one a minute.
func (t *Transport) logRejected(id string, err error) {
	if left, ok := t.rejections.Pass(time.Now(), id); ok {
		t.raftLog.Warn("refused a message of Raft: nothing of it was stored", "from", id, "error", err, "left_out", left)
	}
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.requests }

// deliver gives a request to Raft, and returns the answer. It blocks while the main loop is busy.
func (t *Transport) deliver(request any, data io.Reader) raft.RPCResponse {
	if _, toLead := request.(*raft.TimeoutNowRequest); toLead && t.disk.DiskFull() != nil {
		return raft.RPCResponse{Error: storage.ErrDiskFull} // as leader it could not write entries
	}
	var look <-chan time.Time
	beat, _ := request.(*raft.AppendEntriesRequest)
	if beat != nil && isHeartbeat(beat) {
		every := time.NewTicker(busyPoll)
		defer every.Stop()
		look = every.C
	}
	answer := make(chan raft.RPCResponse, 1)
	for taken := false; !taken; {
		select {
		case t.requests <- raft.RPC{Command: request, Reader: data, RespChan: answer}:
			taken = true
		case <-look:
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

// Elect makes this replica stand for election now, as if the leader had handed over to it. So the
// others vote even if they still know a leader. It blocks while Raft's main loop is busy.
func (t *Transport) Elect() error {
	return t.deliver(&raft.TimeoutNowRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
	}, nil).Error
}

// waitsForSpace returns a channel that can be received from while Raft's main loop waits for space
// on the disk. The loop takes no request then.
func (t *Transport) waitsForSpace() <-chan struct{} {
	if t.disk == nil || t.disk.Space == nil {
		return nil
	}
	return t.disk.Space.Blocked
}
