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
	// snapshotStall is how long a snapshot may arrive without a byte. It outlasts several TCP
	// retransmissions, because the next attempt starts from the beginning.
	snapshotStall = 10 * time.Second
	// maxIncoming is the number of snapshots that may arrive at once. One leader sends one at a time.
	maxIncoming = 3
)

// Incoming receives snapshots into files before Raft reads them.
//
// hashicorp/raft reads a snapshot from the connection inside its main loop, without a deadline
// (raft.go, installSnapshot). Meanwhile the follower answers no heartbeat and does not vote. If the
// leader is paused, that lasts as long as the pause. Here the main loop reads a file. The library
// never learns of a snapshot that arrives too slowly, or that cannot be restored.
//
// A leader without an answer sends the snapshot again, and then the entries behind it. So only the
// newest snapshot is handed on. The library would otherwise install a delayed one last, and take
// the registry back.
type incoming struct {
	dir string // folder of the files, "" for the system's temporary one

	stall time.Duration                            // see snapshotStall
	check func(from io.Reader, index uint64) error // reads a snapshot to its end; storage.CheckSnapshot
	slots chan struct{}                            // see maxIncoming

	mu     sync.Mutex
	count  uint64 // number of the last snapshot that began to arrive
	newest uint64 // number of the snapshot that is to be installed
	term   uint64 // of the leader of that snapshot
}

func newIncoming(dir string) incoming {
	return incoming{
		dir:   dir,
		stall: snapshotStall,
		check: storage.CheckSnapshot,
		slots: make(chan struct{}, maxIncoming),
	}
}

// begin returns the number of a snapshot that begins to arrive. It is the newest, unless one of a
// newer term is arriving.
func (i *incoming) begin(term uint64) uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.count++
	if term >= i.term {
		i.newest, i.term = i.count, term
	}
	return i.count
}

// counts reports whether the snapshot with this number is the newest.
func (i *incoming) isNewest(number uint64) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.newest == number
}

var (
	// errSuperseded is the outcome of a snapshot that is not the newest.
	errSuperseded       = errors.New("a newer one has begun")
	errTooManySnapshots = errors.New("too many snapshots arrive at once")
)

// receive receives a snapshot from a replica's connection, hands it to Raft, and returns the answer.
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
	defer func() { _, _ = file.Close(), os.Remove(file.Name()) }()
	if !t.incoming.isNewest(number) {
		return raft.RPCResponse{Error: fmt.Errorf("receive snapshot: %w", errSuperseded)}
	}
	if err := t.check(request, id); err != nil { // minutes may have passed
		return raft.RPCResponse{Error: err}
	}
	if err := t.disk.SaveTerm(t.votes, request.Term); err != nil {
		return raft.RPCResponse{Error: err}
	}
	return t.deliver(request, file)
}

// spool copies a snapshot into a file, and returns the file at its beginning. It checks the
// snapshot as it arrives, because Raft's store keeps only the newest two, and garbage in it would
// end each later start.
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
		_, _ = file.Close(), os.Remove(file.Name())
		return nil, err
	}
	return file, nil
}
