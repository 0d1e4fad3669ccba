package wire

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/wire/intake"
)

// acceptAgain is the pause after a connection that could not be accepted.
const acceptAgain = 50 * time.Millisecond

// listen serves the connections of other replicas until the transport closes.
func (t *Transport) listen() {
	for {
		c, err := t.stream.Accept()
		switch {
		case err == nil:
			go t.serve(c) // ends with the connection
		case errors.Is(err, net.ErrClosed) || !t.Holder.pause(nil, acceptAgain):
			return
		}
	}
}

// serve answers the requests of one connection until it closes.
func (t *Transport) serve(raw net.Conn) {
	id := ""
	if greeted, is := raw.(*greetedConn); is {
		id = greeted.id
	}
	c := intake.NewConn(t.Accepted.Admit(raw, id))
	defer func() {
		_ = c.Close()
		t.Ended(id)
	}()
	for !t.IsShutdown() {
		request, err := c.Next()
		if err != nil {
			if !errors.Is(err, io.EOF) && !t.IsShutdown() {
				t.logRefused(id, err)
			}
			return
		}
		if c.Answer(t.answer(c, request)) != nil {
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
		return t.receive(snapshot, c.ID, c.Snapshot(snapshot.Size, t.Incoming.stall))
	}
	if entries, is := request.(*raft.AppendEntriesRequest); is {
		capCommitIndex(entries) // Leaders up to release 0.3.0 do not cap it.
		if commitsOutsideTerm(entries) || t.mayTruncate(entries) {
			if err := t.Disk.SaveTerm(t.Votes, entries.Term); err != nil {
				return raft.RPCResponse{Error: err}
			}
		}
	}
	return t.deliver(request, nil)
}

// mayTruncate reports whether the entries of a request overlap this replica's log.
func (t *Transport) mayTruncate(req *raft.AppendEntriesRequest) bool {
	server := t.Holder.Server.Load()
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
	server := t.Holder.Server.Load()
	if server == nil { // only in tests without Raft
		return nil
	}
	err := intake.Check(request, from, state{server, t.Log})
	if err != nil {
		t.logRefused(from, err)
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

// checkAnswer returns an error if a replica answers with a term that Raft must not take over.
func (t *Transport) checkAnswer(id raft.ServerID, term uint64) error {
	server := t.Holder.Server.Load()
	if server == nil {
		return nil
	}
	err := intake.CheckTerm(term, state{server, t.Log})
	if err != nil {
		t.logRefused(string(id), err)
	}
	return err
}

// logRefused logs the first refused message of a replica, and then one a minute.
func (t *Transport) logRefused(id string, err error) {
	if left, ok := t.refusals.Pass(time.Now(), id); ok {
		t.log.Warn("refused a message of Raft: nothing of it was stored", "from", id, "error", err, "left_out", left)
	}
}

// IsServer reports whether a replica is part of the cluster.
func (t *Transport) IsServer(id string) bool {
	server := t.Holder.Server.Load()
	if server == nil {
		return false
	}
	for _, s := range server.GetConfiguration().Configuration().Servers {
		if string(s.ID) == id {
			return true
		}
	}
	return false
}

// dialOnly is what the library's transport gets of a raft.StreamLayer. Nothing ever connects to it.
type dialOnly struct {
	raft.StreamLayer
	closed chan struct{}
	once   sync.Once
}

// Accept implements net.Listener. It blocks until Close.
func (d *dialOnly) Accept() (net.Conn, error) {
	<-d.closed
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (d *dialOnly) Close() error {
	d.once.Do(func() { close(d.closed) })
	return d.StreamLayer.Close()
}
