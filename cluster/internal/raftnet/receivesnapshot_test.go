package raftnet

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/output"
	"github.com/raftlookupd/raftlookupd/testkit/plainraft"
)

// snapshotReceiver returns a Transport that accepts any snapshot, and a transport that can reach it. send
// sends a snapshot and waits for the response.
func snapshotReceiver(
	t *testing.T,
) (to *testTransport, sender *raft.NetworkTransport, send func(size int, data io.Reader) error) {
	t.Helper()
	n := plainraft.NewNetwork(t)
	to = onStream(t, n.Listen(), Config{Dir: t.TempDir()})
	to.acceptAnySnapshot()
	sender = libraryTransport(t, n.Listen())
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

// nextRequest returns the next request that Raft would receive.
func nextRequest(t *testing.T, to *testTransport) raft.RPC {
	t.Helper()
	select {
	case rpc := <-to.Consumer():
		return rpc
	case <-time.After(eventually.Soon):
		t.Fatal("no request")
		return raft.RPC{}
	}
}

// awaitIncoming waits until the number of spool files is want.
func awaitIncoming(t *testing.T, to *testTransport, want int) {
	t.Helper()
	eventually.True(t, eventually.Soon, "spool files", func() error {
		if files, _ := filepath.Glob(filepath.Join(to.incoming.dir, storage.IncomingPattern)); len(files) != want {
			return fmt.Errorf("%v, want %d", files, want)
		}
		return nil
	})
}

// install plays Raft's part for the next request, which must carry the given snapshot.
func install(t *testing.T, to *testTransport, want string) {
	t.Helper()
	rpc := nextRequest(t, to)
	if got, err := io.ReadAll(rpc.Reader); err != nil || string(got) != want {
		t.Fatalf("snapshot of %d bytes, error %v", len(got), err)
	}
	rpc.Respond(&raft.InstallSnapshotResponse{Term: 3, Success: true}, nil)
}

// If the sender is paused in the middle of a snapshot, the receiver discards it and closes the connection.
func TestStalledSnapshotIsDiscarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, _, send := snapshotReceiver(t)
		data, sending := io.Pipe()
		result := make(chan error, 1)
		go func() { result <- send(2<<20, data) }()
		// This is more than the sender buffers.
		if _, err := sending.Write(make([]byte, 1<<20)); err != nil {
			t.Fatal(err)
		}
		awaitIncoming(t, to, 1)
		time.Sleep(snapshotStall + time.Second)
		awaitIncoming(t, to, 0)
		if n := to.inbound.Len(); n > 0 {
			t.Errorf("%d connections are still open", n)
		}
		_ = sending.Close()
		if <-result == nil {
			t.Error("an incomplete snapshot was accepted")
		}
	})
}

// A snapshot that cannot be restored never reaches Raft.
func TestCorruptSnapshotIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, _, send := snapshotReceiver(t)
		to.incoming.check = storage.CheckSnapshot
		if err := send(7, strings.NewReader("garbage")); err == nil ||
			!strings.Contains(err.Error(), "not a raftlookupd snapshot") {
			t.Error(err)
		}
		awaitIncoming(t, to, 0)
		var valid bytes.Buffer
		if _, err := fsm.New().State().WriteTo(&valid); err != nil {
			t.Fatal(err)
		}
		response := make(chan error, 1)
		go func() { response <- send(valid.Len(), bytes.NewReader(valid.Bytes())) }()
		install(t, to, valid.String())
		if err := <-response; err != nil {
			t.Error(err)
		}
	})
}

// A transfer may take minutes, so the request is validated again before Raft gets it.
func TestSnapshotRequestIsRevalidated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, _, send := snapshotReceiver(t)
		data, sending := io.Pipe()
		response := make(chan error, 1)
		go func() { response <- send(64<<10+1, data) }()
		if _, err := sending.Write(make([]byte, 64<<10)); err != nil {
			t.Fatal(err)
		}
		awaitIncoming(t, to, 1)
		// Without a Raft, the first validation was skipped.
		to.attach(leadingRaft(t))
		if _, err := sending.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
		_ = sending.Close()
		select {
		case <-to.Consumer():
			t.Error("the snapshot reached Raft")
		case err := <-response:
			if err == nil || !strings.Contains(err.Error(), "configuration") {
				t.Error(err)
			}
		}
	})
}

// Raft gets a snapshot only once all of it has arrived, and handles other requests meanwhile.
func TestSnapshotDoesNotBlockOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, sender, send := snapshotReceiver(t)
		responses := make(chan error, 1)
		data, sending := io.Pipe()
		go func() { responses <- send(1<<20, data) }()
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
		if err := <-responses; err == nil {
			t.Error("an incomplete snapshot was accepted")
		}
		go func() { responses <- send(5, strings.NewReader("whole")) }()
		install(t, to, "whole")
		if err := <-responses; err != nil {
			t.Error(err)
		}
		awaitIncoming(t, to, 0)
	})
}

func TestSnapshotThatDoesNotFitIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, _, send := snapshotReceiver(t)
		var log output.Text
		to.Conditions, to.RaftLog = new(diag.Conditions), hclog.New(&hclog.LoggerOptions{Output: &log})
		to.incoming.check = func(io.Reader, uint64) error { return platform.FullErrors()[0] }
		if send(4, strings.NewReader("data")) == nil {
			t.Fatal("the snapshot was accepted")
		}
		if got := to.Conditions.Active(); len(got) != 1 || got[0].Kind != diag.DiskFull {
			t.Errorf("conditions: %+v", got)
		}
		if got := log.String(); !strings.Contains(got, "cannot receive a snapshot") ||
			strings.Contains(got, "invalid") {
			t.Errorf("log: %s", got)
		}

		to.acceptAnySnapshot()
		sent := make(chan error, 1)
		go func() { sent <- send(4, strings.NewReader("data")) }()
		install(t, to, "data")
		if err := <-sent; err != nil || len(to.Conditions.Active()) > 0 {
			t.Errorf("with room: %v, conditions %+v", err, to.Conditions.Active())
		}

		to.Disk = &storage.DiskWatch{Space: storage.NewSpace()}
		to.Disk.Space.Note(platform.FullErrors()[0])
		if to.reportSpace(4, platform.FullErrors()[0]); len(to.Conditions.Active()) > 0 {
			t.Errorf("a full disk is reported a second time: %+v", to.Conditions.Active())
		}
	})
}
