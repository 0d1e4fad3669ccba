package raftnet

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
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
//
// A leader that gets no response sends the snapshot again, followed by newer entries. Only the
// newest snapshot is therefore passed on. The library would otherwise install a delayed snapshot
// after a newer one, and roll the registry back.
type incoming struct {
	// dir is the directory for the spool files. If it is empty, the temporary directory is used.
	dir string

	stall time.Duration
	// check reads a snapshot to its end and validates it. Tests replace it.
	check func(from io.Reader, index uint64) error
	// slots is a semaphore of size maxIncoming.
	slots chan struct{}

	mu sync.Mutex
	// count numbers the snapshots in the order in which they began to arrive.
	count uint64
	// The newest field is the sequence number of the only snapshot that may be installed. The term
	// field is the term of that snapshot's sender.
	newest uint64
	term   uint64
}

func newIncoming(dir string) incoming {
	return incoming{
		dir:   dir,
		stall: snapshotStall,
		check: storage.CheckSnapshot,
		slots: make(chan struct{}, maxIncoming),
	}
}

// begin assigns a sequence number to a snapshot that is starting to arrive. The snapshot supersedes
// all earlier ones, unless one of them came from a leader with a higher term.
func (i *incoming) begin(term uint64) uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.count++
	if term >= i.term {
		i.newest = i.count
		i.term = term
	}
	return i.count
}

func (i *incoming) isNewest(number uint64) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.newest == number
}

var (
	// errSuperseded fails a snapshot that is not the newest.
	errSuperseded       = errors.New("superseded by a newer snapshot")
	errTooManySnapshots = errors.New("too many concurrent snapshots")
)

// receive spools a snapshot, passes it to Raft, and returns Raft's response.
func (t *Transport) receive(request *raft.InstallSnapshotRequest, id string, from io.Reader) raft.RPCResponse {
	select {
	case t.incoming.slots <- struct{}{}:
		defer func() { <-t.incoming.slots }()
	default:
		return raft.RPCResponse{Error: errTooManySnapshots}
	}
	number := t.incoming.begin(request.Term)
	file, err := t.incoming.spool(from, request)
	if err != nil {
		t.logRejected(id, err)
		return raft.RPCResponse{Error: fmt.Errorf("receive snapshot: %w", err)}
	}
	defer discard(file)
	if !t.incoming.isNewest(number) {
		return raft.RPCResponse{Error: fmt.Errorf("receive snapshot: %w", errSuperseded)}
	}
	// Validate the request again, because the transfer may have taken minutes.
	if err := t.check(request, id); err != nil {
		return raft.RPCResponse{Error: err}
	}
	if err := t.disk.SaveTerm(t.votes, request.Term); err != nil {
		return raft.RPCResponse{Error: err}
	}
	return t.deliver(request, file)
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
