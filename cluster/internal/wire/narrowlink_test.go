package wire

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// narrowRate is the rate of the simulated link in bytes per second, about 260 kbit/s.
const narrowRate = 32 << 10

// narrowConn is the receiving end of a link that carries narrowRate bytes per second.
type narrowConn struct {
	net.Conn
	// cutAt, if set, ends the connection at that time.
	cutAt time.Time
}

func (c narrowConn) Read(b []byte) (int, error) {
	if !c.cutAt.IsZero() && time.Now().After(c.cutAt) {
		return 0, io.EOF
	}
	n, err := c.Conn.Read(b[:min(len(b), 4096)])
	await.Sleep(context.Background(), time.Duration(n)*time.Second/narrowRate)
	return n, err
}

// bufferedConn accepts every write immediately, as a proxy with a large buffer does.
type bufferedConn struct {
	net.Conn
	queue chan []byte
}

func newBufferedConn(t *testing.T, c net.Conn) net.Conn {
	b := bufferedConn{Conn: c, queue: make(chan []byte, 1024)}
	go func() {
		for {
			select {
			case data := <-b.queue:
				_, _ = c.Write(data)
			case <-t.Context().Done():
				return
			}
		}
	}()
	return b
}

func (b bufferedConn) Write(data []byte) (int, error) {
	_ = b.SetWriteDeadline(time.Time{})
	b.queue <- bytes.Clone(data)
	return len(data), nil
}

// pipeLayer is a raft.StreamLayer in memory.
type pipeLayer struct {
	*sublistener
	dial func(id string) net.Conn
}

func newPipeLayer(dial func(id string) net.Conn) pipeLayer {
	l := &sublistener{
		addr:  idAddress("pipe"),
		conns: make(chan net.Conn),
		ended: make(chan struct{}),
	}
	return pipeLayer{l, dial}
}

func (p pipeLayer) Dial(to raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	return p.dial(string(to)), nil
}

// linkedTransports returns a leader's transport, and runs a follower that accepts every request.
// shape turns the two ends of a pipe into those of the link between them.
func linkedTransports(t *testing.T, shape func(near, far net.Conn) (net.Conn, net.Conn)) *Transport {
	accepting := newPipeLayer(nil)
	follower := NewTransport(accepting, hclog.NewNullLogger())
	follower.Incoming.Dir = t.TempDir()
	follower.Incoming.check = func(from io.Reader, _ uint64) error {
		_, err := io.Copy(io.Discard, from)
		return err
	}
	go func() {
		for {
			select {
			case rpc := <-follower.Consumer():
				if _, is := rpc.Command.(*raft.InstallSnapshotRequest); is {
					rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
				} else {
					success(true, true)(rpc)
				}
			case <-t.Context().Done():
				return
			}
		}
	}()
	stream := new(Stream)
	leader := NewTransport(newPipeLayer(func(id string) net.Conn {
		near, far := shape(net.Pipe())
		accepting.conns <- far
		return stream.track(near, id)
	}), hclog.NewNullLogger())
	leader.Holder.Log = slog.New(slog.DiscardHandler)
	t.Cleanup(func() {
		_, _ = leader.Close(), follower.Close()
		await.Sleep(context.Background(), time.Minute) // Reads of narrowConn are still sleeping.
	})
	return leader
}

// narrow shapes a link on which each chunk of a write completes within the transport's timeout.
func narrow(near, far net.Conn) (net.Conn, net.Conn) { return near, narrowConn{Conn: far} }

// entriesOf returns a request with count entries of size bytes each.
func entriesOf(term uint64, count, size int) *raft.AppendEntriesRequest {
	request := &raft.AppendEntriesRequest{RPCHeader: headerOf(leadingID), Term: term}
	for i := range count {
		request.Entries = append(request.Entries, &raft.Log{Index: uint64(i + 1), Data: make([]byte, size)})
	}
	return request
}

// sendHeld sends a request as a leader does, and fails unless it succeeds within the limit.
func sendHeld(t *testing.T, leader *Transport, count, size int, limit time.Duration) {
	t.Helper()
	node := leadingRaft(t)
	leader.HoldFor(node)
	defer time.AfterFunc(limit, func() { _ = leader.Close() }).Stop()
	var response raft.AppendEntriesResponse
	err := leader.AppendEntries(leadingID, leadingID, entriesOf(node.CurrentTerm(), count, size), &response)
	if err != nil || !response.Success {
		t.Fatalf("not replicated within %s: %v", limit, err)
	}
}

// timeFor returns how long so many bytes take on the narrow link.
func timeFor(size int) time.Duration { return time.Duration(size) * time.Second / narrowRate }

func TestEntriesCrossANarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := linkedTransports(t, narrow)
		var held atomic.Bool
		time.AfterFunc(10*time.Second, func() { held.Store(leader.Holder.Holds(leadingID)) })
		sendHeld(t, leader, 1, fsm.MaxEntryBytes, timeFor(fsm.MaxEntryBytes)*5/4)
		if !held.Load() || leader.Holder.Holds(leadingID) {
			t.Error("a slow call must count as held while it lasts, so that no transfer waits for it")
		}
	})
}

// The sender sees no progress through a proxy that buffers the whole request.
func TestEntriesCrossANarrowLinkBehindAProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := linkedTransports(t, func(near, far net.Conn) (net.Conn, net.Conn) {
			return newBufferedConn(t, near), narrowConn{Conn: far}
		})
		sendHeld(t, leader, 1, fsm.MaxEntryBytes, 4*timeFor(fsm.MaxEntryBytes))
	})
}

// A follower of release 0.3.0 drops a request that takes longer than 5 s to arrive.
func TestEntriesReachAnOlderFollowerOverANarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := linkedTransports(t, func(near, far net.Conn) (net.Conn, net.Conn) {
			return near, narrowConn{Conn: far, cutAt: time.Now().Add(5 * time.Second)}
		})
		sendHeld(t, leader, 100, 10<<10, 3*timeFor(1<<20))
	})
}

func TestSnapshotCrossesANarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 4 << 20
		leader := linkedTransports(t, narrow)
		request := &raft.InstallSnapshotRequest{RPCHeader: headerOf(leadingID), Term: 1, Size: size}
		var response raft.InstallSnapshotResponse
		err := leader.InstallSnapshot("f", "f", request, &response, bytes.NewReader(make([]byte, size)))
		if err != nil || !response.Success {
			t.Errorf("response %+v, error %v", response, err)
		}
	})
}

func TestCallWithoutProgressTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := linkedTransports(t, func(_, far net.Conn) (net.Conn, net.Conn) {
			_ = far.Close()
			unread, _ := net.Pipe()
			return unread, far
		})
		begun := time.Now()
		err := leader.AppendOnce("f", "f", entriesOf(1, 1, 4096), new(raft.AppendEntriesResponse))
		if took := time.Since(begun); !errors.Is(err, os.ErrDeadlineExceeded) || took != TransportTimeout {
			t.Errorf("after %s: %v", took, err)
		}
	})
}

func TestBatchCrossesANarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		f := NewForwarder("leader", near)
		go f.Read()
		go ServeJournal(narrowConn{Conn: far}, Peer{ID: "a"}, nil)
		defer f.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		// The leader rejects the zeros only once it has read them all.
		if err := f.Propose(make([]byte, fsm.MaxEntryBytes))(ctx); !errors.Is(err, ErrRefused) {
			t.Errorf("error %v", err)
		}
	})
}

func TestBatchWithoutAResponseTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, far := pipeForwarder(t, "leader")
		go func() { _, _ = io.Copy(io.Discard, far) }()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begun := time.Now()
		err := f.Propose([]byte("entry"))(ctx)
		if took := time.Since(begun); !errors.Is(err, context.DeadlineExceeded) || took != forwardTimeout {
			t.Errorf("after %s: %v", took, err)
		}
	})
}
