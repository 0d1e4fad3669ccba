package raftnet

import (
	"cmp"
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
		if c.Respond(t.respond(c, request)) != nil {
			return
		}
		// Part of the snapshot may be unread, so the connection is unusable. The sender closes it
		// too.
		if _, last := request.(*raft.InstallSnapshotRequest); last {
			return
		}
	}
}

// respond validates a request, passes it to Raft, and returns the response.
func (t *Transport) respond(c *intake.Conn, request any) raft.RPCResponse {
	if err := t.check(request, c.ID); err != nil {
		return raft.RPCResponse{Error: err}
	}
	switch r := request.(type) {
	case *raft.InstallSnapshotRequest:
		response := t.receiveSnapshot(r, c.ID, c.Snapshot(r.Size, t.incoming.stall))
		t.reportSpace(r.Size, response.Error)
		return response
	case *raft.AppendEntriesRequest:
		return t.receiveEntries(r)
	}
	t.admitCandidate(request)
	t.ignoreStaleLeader(request)
	return t.deliver(request, nil)
}

// check logs and returns an error for a request that no correct replica would send. senderID is the
// sender's ID.
func (t *Transport) check(request any, senderID string) error {
	server := t.Raft()
	// A replica serves connections only once Raft is running, so this happens only in tests.
	if server == nil {
		return nil
	}
	err := intake.Check(request, senderID, state{server, t.LogStore})
	if err != nil {
		t.logRejected(senderID, err)
	}
	return err
}

// state implements intake.State.
type state struct {
	*raft.Raft
	log raft.LogStore
}

// LeaderWithID implements intake.State.
func (s state) LeaderWithID() (raft.ServerAddress, raft.ServerID) { return LeaderOf(s.Raft) }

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
	server := t.Raft()
	if server == nil {
		return nil
	}
	err := intake.CheckTerm(term, state{server, t.LogStore})
	if err != nil {
		t.logRejected(string(id), err)
	}
	return err
}

// logRejected logs the first rejected message from each replica, and then one per minute.
func (t *Transport) logRejected(id string, err error) {
	if left, ok := t.rejections.Pass(time.Now(), id); ok {
		t.RaftLog.Warn("rejected an invalid Raft message",
			"from", id, "error", err, "left_out", left)
	}
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.requests }

// deliver passes a request to Raft's main loop and returns the response. It blocks while that loop
// is busy.
func (t *Transport) deliver(request any, data io.Reader) raft.RPCResponse {
	if _, toLead := request.(*raft.TimeoutNowRequest); toLead && t.Disk.Fault() != nil {
		// Decline, because a replica with an unusable disk could not write entries as the leader.
		return raft.RPCResponse{Error: t.diskFault()}
	}
	var poll <-chan time.Time
	beat, _ := request.(*raft.AppendEntriesRequest)
	if beat != nil && isHeartbeat(beat) {
		poll = time.Tick(busyPoll)
	}
	respond := make(chan raft.RPCResponse, 1)
	for taken := false; !taken; {
		select {
		case t.requests <- raft.RPC{Command: request, Reader: data, RespChan: respond}:
			taken = true
		case <-poll:
			if a, ok := t.whileWriting(beat); ok {
				return a
			}
		case <-t.waitsForDisk():
			return raft.RPCResponse{Error: t.diskFault()}
		case <-t.closed:
			return raft.RPCResponse{Error: raft.ErrTransportShutdown}
		}
	}
	select {
	case a := <-respond:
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

// diskFault returns the error for a request that is rejected because of the disk. The fault may have
// ended a moment ago.
func (t *Transport) diskFault() error { return cmp.Or(t.Disk.Fault(), storage.ErrDiskHangs) }

// waitsForDisk returns a channel on which a receive succeeds while Raft's main loop is blocked on
// an unusable disk. The main loop accepts no requests during that time.
func (t *Transport) waitsForDisk() <-chan struct{} {
	if t.Disk == nil || t.Disk.Space == nil {
		return nil
	}
	return t.Disk.Space.Blocked
}
