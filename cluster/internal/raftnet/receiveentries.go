package raftnet

import (
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// receiveEntries passes an AppendEntries to Raft, and returns Raft's response.
func (t *Transport) receiveEntries(req *raft.AppendEntriesRequest) raft.RPCResponse {
	// The leader caps it too, but the safety of this log must not depend on the sender.
	capCommitIndex(req)
	if commitsOutsideTerm(req) || t.mayTruncate(req) {
		if err := t.Disk.SaveTerm(t.Votes, req.Term); err != nil {
			return raft.RPCResponse{Error: err}
		}
	}
	if len(req.Entries) > 0 {
		if err := t.lockLog(); err != nil {
			return raft.RPCResponse{Error: err}
		}
		defer t.unlockLog()
	}
	return t.deliverEntries(req)
}

// lockLog waits until no other request that changes the log is on its way through Raft. It gives up
// under the same conditions as deliver.
func (t *Transport) lockLog() error {
	select {
	case t.logLock <- struct{}{}:
		return nil
	case <-t.waitsForDisk():
		return t.diskFault()
	case <-t.closed:
		return raft.ErrTransportShutdown
	}
}

func (t *Transport) unlockLog() { <-t.logLock }

// deliverEntries is deliver for an AppendEntries. If Raft rejects the request because of an entry
// that this replica has already applied, deliverEntries delivers the rest of the request.
//
// hashicorp/raft cannot match an entry that it has compacted. It also mistakes a deposed leader's
// entry for the last entry of a snapshot, if the log ended at the same index. In both cases the
// leader backs up and sends a snapshot that changes nothing, and the cycle repeats.
func (t *Transport) deliverEntries(req *raft.AppendEntriesRequest) raft.RPCResponse {
	response := t.deliver(req, nil)
	resp, _ := response.Response.(*raft.AppendEntriesResponse)
	if resp == nil || resp.Success || resp.Term > req.Term {
		return response
	}
	// The library sets NoRetryBackoff if it cannot match the preceding entry. A request that starts
	// at the first entry has none.
	if !resp.NoRetryBackoff && req.PrevLogEntry > 0 {
		return response
	}
	if rest, ok := t.withoutApplied(req); ok {
		return t.deliver(rest, nil)
	}
	return response
}

// withoutApplied returns a copy of a request without the entries that this replica has applied, and
// without a preceding entry for Raft to match. Applied entries are committed, so every leader that
// Raft accepts has them. The result is false if the request starts after the applied entries, or
// contradicts them.
func (t *Transport) withoutApplied(req *raft.AppendEntriesRequest) (*raft.AppendEntriesRequest, bool) {
	server := t.Raft()
	if server == nil {
		return nil, false
	}
	applied := server.AppliedIndex()
	if applied == 0 || applied < req.PrevLogEntry {
		return nil, false
	}
	skipped := min(applied-req.PrevLogEntry, uint64(len(req.Entries)))
	last := storage.Entry{Index: req.PrevLogEntry + skipped, Term: req.PrevLogTerm}
	if skipped > 0 {
		last.Term = req.Entries[skipped-1].Term
	}
	if term, err := (state{server, t.LogStore}).TermOf(last.Index); err == nil && term != last.Term {
		return nil, false
	}
	rest := *req
	rest.PrevLogEntry = 0
	rest.PrevLogTerm = 0
	rest.Entries = req.Entries[skipped:]
	return &rest, true
}

// mayTruncate reports whether the entries of a request overlap this replica's log.
func (t *Transport) mayTruncate(req *raft.AppendEntriesRequest) bool {
	server := t.Raft()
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
