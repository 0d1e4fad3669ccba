package wire

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// When a follower cannot write its log, the entries are sent again, and the library gets no error.
func TestRejectedEntriesAreSentAgain(t *testing.T) {
	node := leadingRaft(t)
	refuse, crash := success(false, false), func(rpc raft.RPC) { rpc.Respond(nil, errors.New("shut down")) }
	client, to := scripted(t, refuse, crash, refuse, success(true, false))
	client.Holder.Log = slog.New(slog.DiscardHandler)
	client.HoldFor(node)
	request := &raft.AppendEntriesRequest{
		RPCHeader:    headerOf(leadingID),
		Term:         node.CurrentTerm(),
		PrevLogEntry: 7,
		PrevLogTerm:  1,
	}
	var answer raft.AppendEntriesResponse
	if err := client.AppendEntries(leadingID, to, request, &answer); err != nil || !answer.Success {
		t.Errorf("error %v, answer %+v", err, answer)
	}
	// One of a term that has passed is not.
	client, to = scripted(t, crash)
	client.Holder.Log = slog.New(slog.DiscardHandler)
	client.HoldFor(node)
	request.Term++
	if err := client.AppendEntries(leadingID, to, request, &answer); err == nil {
		t.Error("a request of another term was held")
	}
}

// The pause between attempts grows, because the disk of the follower may be full for hours.
func TestRejectedEntriesAreSentLessOften(t *testing.T) {
	node := leadingRaft(t)
	var sent atomic.Int32
	client, to := scripted(t, func(rpc raft.RPC) {
		sent.Add(1)
		success(false, false)(rpc)
	})
	client.Holder.Log = slog.New(slog.DiscardHandler)
	client.HoldFor(node)
	request := &raft.AppendEntriesRequest{
		RPCHeader:    headerOf(leadingID),
		Term:         node.CurrentTerm(),
		PrevLogEntry: 7,
		PrevLogTerm:  1,
	}
	done := make(chan error)
	go func() { done <- client.AppendEntries(leadingID, to, request, new(raft.AppendEntriesResponse)) }()
	await.Sleep(t.Context(), 3*time.Second)
	if n := sent.Load(); n < 2 || n > 9 { // 100 ms more each time; without that it is 15 at least
		t.Errorf("sent %d times in three seconds", n)
	}
	_ = client.Close()
	<-done
}

// After a failure the whole snapshot is opened and sent again, as long as it exists.
func TestSnapshotIsSentAgain(t *testing.T) {
	node := leadingRaft(t)
	var got []string
	var came []time.Time
	installs := 0
	serve := func(rpc raft.RPC) {
		req, is := rpc.Command.(*raft.InstallSnapshotRequest)
		if !is {
			success(true, false)(rpc)
			return
		}
		came = append(came, time.Now())
		body, _ := io.ReadAll(rpc.Reader)
		got = append(got, string(body))
		installs++
		var err error
		if installs == 1 {
			err = errors.New("shut down")
		}
		rpc.Respond(&raft.InstallSnapshotResponse{Term: req.Term, Success: installs > 2}, err)
	}
	client, to := scripted(t, serve)
	client.Holder.Log = slog.New(slog.DiscardHandler)
	client.HoldFor(node)
	var open, opened atomic.Int64
	client.Holder.Open = func(index, term uint64) (io.ReadCloser, error) {
		if index != 7 || term != 3 {
			t.Errorf("snapshot %d of term %d", index, term)
		}
		open.Add(1)
		opened.Add(1)
		return &countedCloser{strings.NewReader("whole"), &open}, nil
	}
	request := &raft.InstallSnapshotRequest{
		RPCHeader:    headerOf(leadingID),
		Term:         node.CurrentTerm(),
		LastLogIndex: 7,
		LastLogTerm:  3,
		Size:         5,
	}
	var answer raft.InstallSnapshotResponse
	err := client.InstallSnapshot(leadingID, to, request, &answer, strings.NewReader("whole"))
	if err != nil || !answer.Success || fmt.Sprint(got) != "[whole whole whole]" || opened.Load() != 2 ||
		open.Load() != 0 {
		t.Errorf("error %v, answer %+v, sent %v, opened %d, left open %d", err, answer, got, opened.Load(), open.Load())
	}
	if first, second := came[1].Sub(came[0]), came[2].Sub(came[1]); first < snapshotAgain || second < 2*snapshotAgain {
		t.Errorf("sent again after %s and after %s", first, second)
	}
	gone := errors.New("gone")
	client.Holder.Open = func(uint64, uint64) (io.ReadCloser, error) { return nil, gone }
	installs = 1
	if err := client.InstallSnapshot(leadingID, to, request, &answer, strings.NewReader("whole")); !errors.Is(err,
		gone) || !errors.Is(err, errRejected) {
		t.Errorf("kept no longer: %v", err)
	}
}

type countedCloser struct {
	io.Reader
	open *atomic.Int64
}

func (c *countedCloser) Close() error {
	c.open.Add(-1)
	return nil
}

// A failed call closes the idle connections to that replica, and no others.
func TestIdleConnectionsAreDroppedWithAFailedCall(t *testing.T) {
	s := &Stream{}
	add := func(id string, busy bool) *raftConn {
		near, far := net.Pipe()
		t.Cleanup(func() { _ = far.Close() })
		c := s.track(near, id)
		c.busy.Store(busy)
		return c
	}
	idle, busy, other := add("a", false), add("a", true), add("b", false)
	tr := &Transport{stream: s, Holder: newHolder(), NetworkTransport: libraryTransport(listenTCP(t))}
	defer closeTransport(tr, tr.NetworkTransport)
	calls := 0
	err := tr.Call("a", func() error {
		if calls++; calls < 3 {
			return fmt.Errorf("write: %w", net.ErrClosed) // of one that was closed in the pool
		}
		return ErrCut
	})
	if !errors.Is(err, ErrCut) || calls != 3 {
		t.Errorf("error %v after %d calls", err, calls)
	}
	for c, open := range map[*raftConn]bool{idle: false, busy: true, other: true} {
		if is := c.SetDeadline(time.Time{}) == nil; is != open {
			t.Errorf("busy %v: open %v, want %v", c.busy.Load(), is, open)
		}
		_ = c.Close()
	}
}
