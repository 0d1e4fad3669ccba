package raftnet

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

const (
	// pieceBytes bounds the total size of the entries in one AppendEntries. The bound is needed
	// because the receiver holds a whole request in memory. The library limits only the number of
	// entries, which allows 256 entries of 512 KiB each.
	pieceBytes = 1 << 20
	// shortenAfter is how long a failed AppendEntries must have taken for the retry to carry fewer
	// entries. A narrow link may deliver a shorter request before it fails again.
	shortenAfter = 4 * time.Second
)

// errCompacted fails a request whose entries were compacted while the library was reading them.
var errCompacted = errors.New("the entries were compacted while they were being read")

// appendInPieces splits a request into pieces of at most pieceBytes, and sends them in order until
// the follower rejects one. resp receives the response to the last piece that was sent.
func (t *Transport) appendInPieces(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if storage.HasAnchor(req.Entries) {
		// The library will read the log again and fall back to a snapshot.
		return errCompacted
	}
	// Mark the follower as busy, because a leadership transfer to it would have to wait for all the
	// pieces.
	if entriesThatFit(req.Entries) < len(req.Entries) {
		defer t.retrier.markBusy(string(id))()
	}
	defer t.retrier.markBusyAfter(string(id), t.timeout)()
	most := len(req.Entries)
	for rest := *req; ; {
		count := min(most, entriesThatFit(rest.Entries))
		piece := rest
		piece.Entries = rest.Entries[:count]
		capCommitIndex(&piece)
		if err := t.appendWithRetries(id, to, &piece, resp); err != nil {
			return err
		}
		if len(piece.Entries) < count {
			most = len(piece.Entries)
		}
		if !resp.Success || len(piece.Entries) == len(rest.Entries) {
			return nil
		}
		last := piece.Entries[len(piece.Entries)-1]
		rest.PrevLogEntry = last.Index
		rest.PrevLogTerm = last.Term
		rest.Entries = rest.Entries[len(piece.Entries):]
	}
}

// shorten keeps only the first quarter of a request's entries, rounded up.
func shorten(req *raft.AppendEntriesRequest) {
	req.Entries = req.Entries[:(len(req.Entries)+3)/4]
	capCommitIndex(req)
}

// capCommitIndex lowers the commit index of a request to the index of the request's last entry, as
// the Raft paper prescribes. Only that much of the follower's log is known to match the leader's.
// hashicorp/raft instead lets a follower commit up to the end of its own log, which may hold
// uncommitted entries of a deposed leader.
func capCommitIndex(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = ackedBy(req)
}

// entriesThatFit returns how many leading entries fit into one request. The first entry always
// fits.
func entriesThatFit(entries []*raft.Log) int {
	size := 0
	for i, entry := range entries {
		if size += storage.EntrySize(entry); i > 0 && size > pieceBytes {
			return i
		}
	}
	return len(entries)
}
