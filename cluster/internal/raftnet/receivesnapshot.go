package raftnet

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// snapshotStall is how long the receiver waits for the next byte of a snapshot. The wait
	// outlasts several TCP retransmissions, because giving up is costly: the next attempt has to
	// start from the beginning.
	snapshotStall = 10 * time.Second
	// maxIncoming bounds the snapshots that are received concurrently. A leader sends only one at a
	// time.
	maxIncoming = 3
)

// incoming spools inbound snapshots to files before Raft sees them.
//
// hashicorp/raft reads a snapshot from the connection in its main loop, without a deadline
// (installSnapshot in raft.go). Meanwhile the follower neither responds to heartbeats nor votes,
// for as long as the leader is slow or paused. With spooling, the main loop reads a local file, and
// never sees a snapshot that arrives too slowly or cannot be restored.
type incoming struct {
	// dir is the directory for the spool files. If it is empty, the temporary directory is used.
	dir string

	stall time.Duration
	// check reads a snapshot to its end and validates it. Tests replace it.
	check func(from io.Reader, index uint64) error
	// slots is a semaphore of size maxIncoming.
	slots chan struct{}
}

func newIncoming(dir string) incoming {
	return incoming{
		dir:   dir,
		stall: snapshotStall,
		check: storage.CheckSnapshot,
		slots: make(chan struct{}, maxIncoming),
	}
}

var errTooManySnapshots = errors.New("too many concurrent snapshots")

// receiveSnapshot spools a snapshot, passes it to Raft, and returns Raft's response.
func (t *Transport) receiveSnapshot(request *raft.InstallSnapshotRequest, id string, from io.Reader) raft.RPCResponse {
	select {
	case t.incoming.slots <- struct{}{}:
		defer func() { <-t.incoming.slots }()
	default:
		return raft.RPCResponse{Error: errTooManySnapshots}
	}
	file, err := t.incoming.spool(from, request)
	if err != nil {
		if left, ok := t.rejections.Pass(time.Now(), "snapshot"); ok {
			t.RaftLog.Warn("cannot receive a snapshot", "from", id, "bytes", request.Size,
				"error", err, "left_out", left)
		}
		return raft.RPCResponse{Error: fmt.Errorf("receive snapshot: %w", err)}
	}
	defer discard(file)
	// Validate the request again, because the transfer may have taken minutes.
	if err := t.check(request, id); err != nil {
		return raft.RPCResponse{Error: err}
	}
	if err := t.Disk.SaveTerm(t.Votes, request.Term); err != nil {
		return raft.RPCResponse{Error: err}
	}
	return t.installUnlessKnown(request, file)
}

// reportSpace raises a condition while the leader's snapshots do not fit on the disk. The disk may
// still have room for log entries, so it does not count as full in storage.Space.
func (t *Transport) reportSpace(size int64, err error) {
	if err == nil {
		t.Conditions.Clear(diag.DiskFull, "")
	} else if storage.IsDiskFull(err) && t.Disk.Fault() == nil {
		t.Conditions.SetFor(diag.Condition{
			Kind: diag.DiskFull,
			What: "the disk on " + diag.Replica + " has no room for the leader's snapshot",
			Why:  diag.Replica + " cannot catch up, so its lookups may be stale and it cannot lead",
			Do: fmt.Sprintf("make sure that %d MiB are free in the data path of %s; it then recovers on its own",
				2*size>>20+1, diag.Replica), // The spool file is copied into Raft's store.
			RootCause: true,
		}, time.Minute)
	}
}

// installUnlessKnown passes a snapshot to Raft, unless this replica already has the snapshot's last
// entry. In that case it keeps its state and responds with success, as the Raft paper prescribes.
//
// hashicorp/raft installs every snapshot. One that was delayed or repeated would roll back the
// registry and the configuration, so that the replica could count a minority as a quorum.
// TestPlainFollowerInstallsALateSnapshot in the librarybugs package demonstrates the bug.
func (t *Transport) installUnlessKnown(request *raft.InstallSnapshotRequest, data io.Reader) raft.RPCResponse {
	if err := t.lockLog(); err != nil {
		return raft.RPCResponse{Error: err}
	}
	defer t.unlockLog()
	if server := t.Raft(); server == nil || max(server.LastIndex(), server.AppliedIndex()) < request.LastLogIndex {
		return t.deliver(request, data)
	}
	response := t.deliverEntries(probeOf(request))
	if response.Error != nil {
		return raft.RPCResponse{Error: response.Error}
	}
	if resp := response.Response.(*raft.AppendEntriesResponse); resp.Success {
		return raft.RPCResponse{Response: &raft.InstallSnapshotResponse{Term: resp.Term, Success: true}}
	}
	return t.deliver(request, data)
}

// spool copies a snapshot to a file, and returns the file positioned at its start. The data is
// validated during the copy. Raft's store keeps only the newest two snapshots, so a corrupt
// snapshot in the store would prevent every later start.
func (i *incoming) spool(from io.Reader, request *raft.InstallSnapshotRequest) (*os.File, error) {
	file, err := os.CreateTemp(i.dir, storage.IncomingPattern)
	if err != nil {
		return nil, err
	}
	err = i.check(io.TeeReader(from, file), request.LastLogIndex)
	if err == nil {
		var n int64
		if n, err = file.Seek(0, io.SeekCurrent); err == nil && n != request.Size {
			err = io.ErrUnexpectedEOF
		}
	}
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		discard(file)
		return nil, err
	}
	return file, nil
}

// discard closes and removes a spool file.
func discard(file *os.File) {
	_ = file.Close()
	_ = os.Remove(file.Name())
}
