package wire

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// A snapshot that stands still is given up, with its connection.
func TestSnapshotThatStandsStill(t *testing.T) {
	to, _, send := snapshotReceiver(t)
	to.Incoming.stall = 50 * time.Millisecond
	data, sending := io.Pipe()
	defer func() { _ = sending.Close() }()
	go func() {
		_, _ = sending.Write(make([]byte, 1<<20)) // the sender keeps less in its buffer
		awaitIncoming(t, to, 0)
		eventually.True(t, eventually.Soon, "the connection is closed", func() error {
			if n := to.Accepted.Len(); n > 0 {
				return fmt.Errorf("%d are open", n)
			}
			return nil
		})
		_ = sending.Close()
	}()
	if err := send(2<<20, data); err == nil {
		t.Error("it was received")
	}
}

// A snapshot from which no registry can be restored never comes to Raft.
func TestSnapshotOfGarbage(t *testing.T) {
	to, _, send := snapshotReceiver(t)
	to.Incoming.check = storage.CheckSnapshot
	if err := send(7, strings.NewReader("garbage")); err == nil || !strings.Contains(err.Error(), "not a snapshot") {
		t.Error(err)
	}
	awaitIncoming(t, to, 0)
	var sound bytes.Buffer
	if _, err := fsm.New().State().WriteTo(&sound); err != nil {
		t.Fatal(err)
	}
	answer := make(chan error, 1)
	go func() { answer <- send(sound.Len(), bytes.NewReader(sound.Bytes())) }()
	install(t, to, sound.String())
	if err := <-answer; err != nil {
		t.Error(err)
	}
}

// A snapshot may arrive for minutes, so its request is checked again before Raft gets it.
func TestSnapshotIsCheckedAgain(t *testing.T) {
	to, _, send := snapshotReceiver(t)
	data, sending := io.Pipe()
	answer := make(chan error, 1)
	go func() { answer <- send(64<<10+1, data) }()
	if _, err := sending.Write(make([]byte, 64<<10)); err != nil {
		t.Fatal(err)
	}
	awaitIncoming(t, to, 1)
	to.HoldFor(leadingRaft(t)) // before, the transport had no configuration to check the request with
	if _, err := sending.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	_ = sending.Close()
	select {
	case <-to.Consumer():
		t.Error("Raft got it")
	case err := <-answer:
		if err == nil || !strings.Contains(err.Error(), "configuration") {
			t.Error(err)
		}
	}
}

// snapshotReceiver returns a Transport and a sender. send sends the Transport a snapshot and waits for the answer.
func snapshotReceiver(
	t *testing.T,
) (to *Transport, sender *raft.NetworkTransport, send func(size int, data io.Reader) error) {
	t.Helper()
	to, sender = NewTransport(listenTCP(t), hclog.NewNullLogger()), libraryTransport(listenTCP(t))
	to.Incoming.Dir = t.TempDir()
	to.Incoming.check = func(from io.Reader, _ uint64) error { // any bytes
		_, err := io.Copy(io.Discard, from)
		return err
	}
	t.Cleanup(func() { _, _ = sender.Close(), to.Close() })
	return to, sender, func(size int, data io.Reader) error {
		request := &raft.InstallSnapshotRequest{
			RPCHeader:       headerOf("leader"),
			SnapshotVersion: 1,
			Term:            3,
			LastLogIndex:    7,
			Size:            int64(size),
		}
		return sender.InstallSnapshot("to", to.LocalAddr(), request, new(raft.InstallSnapshotResponse), data)
	}
}

// nextRequest returns the next request that Raft gets.
func nextRequest(t *testing.T, to *Transport) raft.RPC {
	t.Helper()
	select {
	case rpc := <-to.Consumer():
		return rpc
	case <-time.After(eventually.Soon):
		t.Fatal("no request")
		return raft.RPC{}
	}
}

// awaitIncoming waits until so many files of incoming snapshots are there.
func awaitIncoming(t *testing.T, to *Transport, want int) {
	t.Helper()
	eventually.True(t, eventually.Soon, "files of incoming snapshots", func() error {
		if files, _ := filepath.Glob(filepath.Join(to.Incoming.Dir, storage.IncomingPattern)); len(files) != want {
			return fmt.Errorf("%v, want %d", files, want)
		}
		return nil
	})
}

// Raft gets a snapshot when all of it has arrived. Other requests do not wait for it.
func TestSnapshotIsReceivedBesideOtherRequests(t *testing.T) {
	to, sender, send := snapshotReceiver(t)
	answers := make(chan error, 1)
	data, sending := io.Pipe()
	go func() { answers <- send(1<<20, data) }()
	if _, err := sending.Write(make([]byte, 64<<10)); err != nil {
		t.Fatal(err)
	}
	awaitIncoming(t, to, 1)
	beat := make(chan error, 1)
	go func() {
		beat <- sender.AppendEntries("to", to.LocalAddr(),
			&raft.AppendEntriesRequest{RPCHeader: headerOf("leader"), Term: 3}, new(raft.AppendEntriesResponse))
	}()
	if rpc := nextRequest(t, to); rpc.Reader != nil {
		t.Fatalf("got a %T", rpc.Command)
	} else {
		rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
	}
	if err := <-beat; err != nil {
		t.Error(err)
	}
	_ = sending.CloseWithError(io.ErrUnexpectedEOF)
	if err := <-answers; err == nil {
		t.Error("half a snapshot was taken")
	}
	go func() { answers <- send(5, strings.NewReader("whole")) }()
	install(t, to, "whole")
	if err := <-answers; err != nil {
		t.Error(err)
	}
	awaitIncoming(t, to, 0)
}

// install answers the next request, which must be to install this snapshot.
func install(t *testing.T, to *Transport, want string) {
	t.Helper()
	rpc := nextRequest(t, to)
	if got, err := io.ReadAll(rpc.Reader); err != nil || string(got) != want {
		t.Fatalf("snapshot of %d bytes, error %v", len(got), err)
	}
	rpc.Respond(&raft.InstallSnapshotResponse{Term: 3, Success: true}, nil)
}

// A snapshot is not installed after one that began later, because log entries may have followed that one.
func TestSnapshotThatIsOvertaken(t *testing.T) {
	to, _, send := snapshotReceiver(t)
	data, sending := io.Pipe()
	first, second := make(chan error, 1), make(chan error, 1)
	go func() { first <- send(64<<10+1, data) }()
	if _, err := sending.Write(make([]byte, 64<<10)); err != nil {
		t.Fatal(err)
	}
	awaitIncoming(t, to, 1)
	go func() { second <- send(5, strings.NewReader("again")) }()
	install(t, to, "again")
	if err := <-second; err != nil {
		t.Fatal(err)
	}
	if _, err := sending.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	_ = sending.Close()
	select {
	case <-to.Consumer():
		t.Fatal("the first snapshot was handed on after the second")
	case err := <-first:
		if err == nil {
			t.Error("the first snapshot was taken")
		}
	}
}
