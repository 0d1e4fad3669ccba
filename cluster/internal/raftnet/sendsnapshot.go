package raftnet

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// InstallSnapshot implements raft.Transport. It may block for as long as this replica is the
// leader.
//
// An attempt consumes the snapshot's reader, so InstallSnapshot first retries a heartbeat until it
// has a working connection. If the transfer still fails, InstallSnapshot reopens the snapshot and
// tries again, for as long as the snapshot exists.
func (t *Transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	defer t.retrier.markBusy(string(id))()
	var again io.ReadCloser
	defer func() { closeSnapshot(again) }()
	for wait := snapshotRetryDelay; ; wait = min(2*wait, maxSnapshotRetryDelay) {
		beat := &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}
		if err := t.appendWithRetries(id, to, beat, new(raft.AppendEntriesResponse)); err != nil {
			return err
		}
		t.catchUps.begin(id, req)
		var answer raft.InstallSnapshotResponse
		err := t.installOnce(id, to, req, &answer, data)
		if err == nil && (answer.Success || answer.Term > req.Term) {
			*resp = answer
			return nil
		}
		err = cmp.Or(err, errNotStored)
		if t.snapshots == nil || !t.stillValid(id, req.Term) || !t.pause(nil, wait) {
			return err
		}
		closeSnapshot(again)
		var failed error
		if again, failed = openSnapshot(t.snapshots, req.LastLogIndex, req.LastLogTerm); failed != nil {
			return errors.Join(err, failed)
		}
		data = again
	}
}

func closeSnapshot(c io.ReadCloser) {
	if c != nil {
		_ = c.Close()
	}
}

// installOnce makes a single attempt to send a snapshot.
func (t *Transport) installOnce(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	sent := time.Now()
	err := t.library.InstallSnapshot(id, to, req, resp, data)
	err = cmp.Or(err, t.checkResponse(id, resp.Term))
	if err == nil && resp.Term == req.Term {
		t.contacts.answered(string(id), req.Term, sent)
	}
	return err
}

// openSnapshot opens the snapshot whose last entry has the given index and term.
func openSnapshot(store raft.SnapshotStore, index, term uint64) (io.ReadCloser, error) {
	list, err := store.List()
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	for _, meta := range list {
		if meta.Index == index && meta.Term == term {
			_, data, err := store.Open(meta.ID)
			if err != nil {
				return nil, fmt.Errorf("open the snapshot at entry %d: %w", index, err)
			}
			return data, nil
		}
	}
	return nil, fmt.Errorf("the snapshot at entry %d has been deleted", index)
}
