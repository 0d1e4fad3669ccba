package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// An invalid batch would crash every replica if it reached the log.
func TestInvalidBatchesAreRejected(t *testing.T) {
	proposed := 0
	f, far := pipeForwarder(t)
	go ServeJournal(far, port.Peer{ID: "stranger"}, func(fsm.Header, []byte) func(context.Context) error {
		proposed++
		return Failed(nil)
	})
	good := fsm.Header{Replica: "stranger", Incarnation: 1, First: 1}
	open := fsm.AppendChange(nil, new(fsm.OpenReplica("s")))
	for name, entry := range map[string][]byte{
		"empty":           {},
		"garbage":         []byte(strings.Repeat("x", 100)),
		"unknown kind":    good.AppendEntry(nil, 1, []byte{200}),
		"leader command":  fsm.EncodeCommands(fsm.ExpireReplica("other", 1)),
		"another's batch": fsm.Header{Replica: "other", Incarnation: 1, First: 1}.AppendEntry(nil, 1, open),
	} {
		if err := f.Propose(entry)(t.Context()); !errors.Is(err, ErrRejected) || proposed > 0 {
			t.Errorf("%s: error %v, want ErrRejected", name, err)
		}
	}
	if err := f.Propose(good.AppendEntry(nil, 1, open))(t.Context()); err != nil || proposed != 1 {
		t.Errorf("a valid batch: %v", err)
	}
}

func TestOversizedBatchClosesTheConnection(t *testing.T) {
	near, far := net.Pipe()
	go func() { _, _ = far.Write(binary.BigEndian.AppendUint32(nil, 1<<32-1)) }()
	ServeJournal(near, port.Peer{ID: "x"}, nil)
	if _, err := far.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
}

// A connection may be idle between two batches, but not in the middle of one.
func TestStalledBatchClosesTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() {
			time.Sleep(time.Hour)
			_, _ = far.Write([]byte{0, 0})
		}()
		begun := time.Now()
		ServeJournal(near, port.Peer{ID: "a"}, nil)
		if took := time.Since(begun); took != time.Hour+batchStall {
			t.Errorf("closed after %s", took)
		}
		_ = far.Close()
	})
}

// Whatever a follower sends, the leader proposes only batches that every replica can apply.
func FuzzServeJournal(f *testing.F) {
	open := fsm.AppendChange(nil, new(fsm.OpenReplica("n")))
	batch := fsm.Header{Replica: "a", Incarnation: 1, First: 1}.AppendEntry(nil, 1, open)
	f.Add(append(binary.BigEndian.AppendUint32(nil, uint32(len(batch))), batch...))
	f.Add([]byte{0, 0, 0, 1, 'x'})
	f.Fuzz(func(t *testing.T, data []byte) {
		registry, index := fsm.New(), uint64(0)
		propose := func(_ fsm.Header, entry []byte) func(context.Context) error {
			index++
			outcome, err := registry.Apply(index, entry)
			if err != nil {
				t.Errorf("proposed a batch that would crash every replica: %v", err)
				return Failed(err)
			}
			return Failed(outcome.Err)
		}
		ServeJournal(&replayConn{in: bytes.NewReader(data)}, port.Peer{ID: "a"}, propose)
	})
}

// replayConn is a connection with fixed input. It ignores writes and deadlines.
type replayConn struct {
	net.Conn
	in io.Reader
}

func (c *replayConn) Read(b []byte) (int, error)     { return c.in.Read(b) }
func (*replayConn) Write(b []byte) (int, error)      { return len(b), nil }
func (*replayConn) Close() error                     { return nil }
func (*replayConn) SetReadDeadline(time.Time) error  { return nil }
func (*replayConn) SetWriteDeadline(time.Time) error { return nil }

func TestFollowerThatReadsNoResultsIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer func() { _ = far.Close() }()
		go ServeJournal(near, port.Peer{}, nil)
		_, _ = far.Write([]byte{0, 0, 0, 1, 0}) // The result is a rejection.
		time.Sleep(2 * forwardTimeout)
		if _, err := far.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("the follower got %v, want EOF", err)
		}
	})
}
