package wire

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
type Incoming struct {
	Dir string // folder of the files, "" for the system's temporary one

	stall  time.Duration                            // see snapshotStall
	check  func(from io.Reader, index uint64) error // reads a snapshot to its end; storage.CheckSnapshot
	places chan struct{}                            // see maxIncoming
	ready  chan raft.RPC                            // requests for Raft, which need no reading from the network

	mu     sync.Mutex
	count  uint64 // number of the last snapshot that began to arrive
	newest uint64 // number of the snapshot that is to be installed
	term   uint64 // of the leader of that snapshot
}

func newIncoming() Incoming {
	return Incoming{
		stall:  snapshotStall,
		check:  storage.CheckSnapshot,
		places: make(chan struct{}, maxIncoming),
		ready:  make(chan raft.RPC),
	}
}

// begin returns the number of a snapshot that begins to arrive. It is the newest, unless one of a
// newer term is arriving.
func (i *Incoming) begin(term uint64) uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.count++
	if term >= i.term {
		i.newest, i.term = i.count, term
	}
	return i.count
}

// counts reports whether the snapshot with this number is the newest.
func (i *Incoming) counts(number uint64) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.newest == number
}

var (
	// errOvertaken is the outcome of a snapshot that is not the newest.
	errOvertaken = errors.New("a newer one has begun")
	errTooMany   = errors.New("too many snapshots arrive at once")
)

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.Incoming.ready }

// deliver gives a request to Raft, and returns the answer. It blocks while the main loop is busy.
func (t *Transport) deliver(request any, data io.Reader) raft.RPCResponse {
	if _, toLead := request.(*raft.TimeoutNowRequest); toLead && t.Disk.DiskFull() != nil {
		return raft.RPCResponse{Error: storage.ErrDiskFull} // as leader it could not write entries
	}
	var look <-chan time.Time
	beat, _ := request.(*raft.AppendEntriesRequest)
	if beat != nil && isHeartbeat(beat) {
		every := time.NewTicker(busyLook)
		defer every.Stop()
		look = every.C
	}
	answer := make(chan raft.RPCResponse, 1)
	for taken := false; !taken; {
		select {
		case t.Incoming.ready <- raft.RPC{Command: request, Reader: data, RespChan: answer}:
			taken = true
		case <-look:
			if a, ok := t.whileWriting(beat); ok {
				return a
			}
		case <-t.waitsForSpace():
			return raft.RPCResponse{Error: storage.ErrDiskFull}
		case <-t.Holder.ended:
			return raft.RPCResponse{Error: raft.ErrTransportShutdown}
		}
	}
	select {
	case a := <-answer:
		return a
	case <-t.Holder.ended:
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

// receive receives a snapshot from a replica's connection, hands it to Raft, and returns the answer.
func (t *Transport) receive(request *raft.InstallSnapshotRequest, id string, from io.Reader) raft.RPCResponse {
	select {
	case t.Incoming.places <- struct{}{}:
		defer func() { <-t.Incoming.places }()
	default:
		return raft.RPCResponse{Error: errTooMany}
	}
	number := t.Incoming.begin(request.Term)
	file, err := t.Incoming.spool(from, request)
	if err != nil {
		t.logRefused(id, err)
		return raft.RPCResponse{Error: fmt.Errorf("receive snapshot: %w", err)}
	}
	defer func() { _, _ = file.Close(), os.Remove(file.Name()) }()
	if !t.Incoming.counts(number) {
		return raft.RPCResponse{Error: fmt.Errorf("receive snapshot: %w", errOvertaken)}
	}
	if err := t.check(request, id); err != nil { // minutes may have passed
		return raft.RPCResponse{Error: err}
	}
	if err := t.Disk.SaveTerm(t.Votes, request.Term); err != nil {
		return raft.RPCResponse{Error: err}
	}
	return t.deliver(request, file)
}

// spool copies a snapshot into a file, and returns the file at its beginning. It checks the
// snapshot as it arrives, because Raft's store keeps only the newest two, and garbage in it would
// end each later start.
func (i *Incoming) spool(from io.Reader, request *raft.InstallSnapshotRequest) (*os.File, error) {
	file, err := os.CreateTemp(i.Dir, storage.IncomingPattern)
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

// waitsForSpace returns a channel that can be received from while Raft's main loop waits for space
// on the disk. The loop takes no request then.
func (t *Transport) waitsForSpace() <-chan struct{} {
	if t.Disk == nil || t.Disk.Space == nil {
		return nil
	}
	return t.Disk.Space.Blocked
}
