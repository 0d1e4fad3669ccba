package intake

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
)

// encode returns the bytes of a request as the library sends it.
func encode(t testing.TB, kind byte, request any) []byte {
	t.Helper()
	b := bytes.NewBuffer([]byte{kind})
	if err := codec.NewEncoder(b, msgpack()).Encode(request); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// entries returns a request with n entries of the given length.
func entries(n, length int) *raft.AppendEntriesRequest {
	r := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a"), Addr: []byte("a")},
		Term:      7,
	}
	for i := range n {
		r.Entries = append(r.Entries, &raft.Log{
			Index:      uint64(i + 1),
			Term:       7,
			Data:       bytes.Repeat([]byte{byte(i + 1)}, length),
			AppendedAt: time.Unix(1, 2).UTC(),
		})
	}
	return r
}

// received returns the requests that a Conn reads from the given bytes, and the error that follows them.
func received(t *testing.T, sent []byte) (requests []any, err error) {
	t.Helper()
	near, far := net.Pipe()
	go func() {
		_, _ = far.Write(sent)
		_ = far.Close()
	}()
	c := NewConn((&flow.Limiter{Max: 1}).Admit(tolerantConn{near}, "a"))
	defer func() { _ = c.Close() }()
	for {
		request, err := c.Next()
		if err != nil {
			return requests, err
		}
		requests = append(requests, request)
	}
}

// tolerantConn ignores read deadlines, which a slow machine could miss on a large request.
type tolerantConn struct{ net.Conn }

func (tolerantConn) SetReadDeadline(time.Time) error { return nil }

// Each kind of request arrives as it was sent, and none shares memory with the next.
func TestRequestsArriveAsTheyWereSent(t *testing.T) {
	h := raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a"), Addr: []byte("a")}
	want := []any{
		entries(3, 100), entries(256, 10), entries(1, 3<<20), entries(0, 0), entries(2, 512<<10),
		&raft.RequestVoteRequest{
			RPCHeader:          h,
			Term:               1 << 40,
			LastLogIndex:       300,
			LastLogTerm:        70000,
			LeadershipTransfer: true,
		},
		&raft.RequestPreVoteRequest{RPCHeader: h, Term: 9},
		&raft.TimeoutNowRequest{RPCHeader: h},
		&raft.InstallSnapshotRequest{
			RPCHeader:       h,
			SnapshotVersion: 1,
			Term:            3,
			Configuration:   make([]byte, 1000),
			Size:            1 << 33,
		},
	}
	var sent []byte
	for i, kind := range []byte{appendEntries, appendEntries, appendEntries, appendEntries,
		appendEntries, requestVote, requestPreVote, timeoutNow, installSnapshot} {
		sent = append(sent, encode(t, kind, want[i])...)
	}
	got, err := received(t, sent)
	if !errors.Is(err, io.EOF) || len(got) != len(want) {
		t.Fatalf("%d requests, error %v", len(got), err)
	}
	for i := range want {
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Errorf("request %d differs", i)
		}
	}
}

// An oversized request, or one that merely claims a large size, is rejected before memory is allocated for it.
func TestRequestsBeyondTheLimits(t *testing.T) {
	head := []byte{appendEntries, 0x81, 0xa7, 'E', 'n', 't', 'r', 'i', 'e', 's'}
	for name, c := range map[string]struct {
		sent []byte
		want string
	}{
		"4 GiB claimed": {append(head, 0x91, 0x81, 0xa4, 'D', 'a', 't', 'a',
			0xc6, 0xff, 0xff, 0xff, 0xff), "bytes"},
		"50 MB sent":  {encode(t, appendEntries, entries(4, 12<<20+1)), "bytes"},
		"2^32 values": {append(head, 0xdd, 0xff, 0xff, 0xff, 0xff), "values"},
		"100,000 of a byte": {append(append(head, 0xdd, 0, 1, 0x86, 0xa0),
			bytes.Repeat([]byte{0x80}, 100_000)...), "values"},
		"unknown kind":                   {[]byte{9, 0x80}, "kind 9"},
		"half":                           {encode(t, appendEntries, entries(1, 100))[:50], "unexpected EOF"},
		"HTTP":                           {[]byte("GET / HTTP/1.1\r\n\r\n"), "not a Raft request"},
		"a type that msgpack never uses": {[]byte{0, 0xc1}, "type 0xc1"},
	} {
		requests, err := received(t, c.sent)
		if len(requests) > 0 || err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %d requests, error %v", name, len(requests), err)
		}
	}
}

// A connection may be idle indefinitely between two requests, but not in the middle of one.
func TestStalledRequestTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := NewConn((&flow.Limiter{Max: 1}).Admit(near, "a"))
		go func() {
			time.Sleep(time.Hour)
			_, _ = far.Write(encode(t, timeoutNow, new(raft.TimeoutNowRequest)))
			time.Sleep(time.Hour)
			_, _ = far.Write([]byte{appendEntries, 0x81})
		}()
		if _, err := c.Next(); err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		if _, err := c.Next(); !errors.Is(err, os.ErrDeadlineExceeded) ||
			time.Since(begun) != time.Hour+messageTimeout {
			t.Errorf("after %s: %v", time.Since(begun), err)
		}
		_, _ = c.Close(), far.Close()
	})
}

// BenchmarkNext reads requests of the size that a busy leader sends.
func BenchmarkNext(b *testing.B) {
	sent := encode(b, appendEntries, entries(64, 16<<10))
	near, far := net.Pipe()
	c := NewConn((&flow.Limiter{Max: 1}).Admit(near, "a"))
	defer func() { _ = c.Close() }()
	go func() {
		for {
			if _, err := far.Write(sent); err != nil {
				return
			}
		}
	}()
	b.SetBytes(int64(len(sent)))
	for b.Loop() {
		if _, err := c.Next(); err != nil {
			b.Fatal(err)
		}
	}
}

// A snapshot may arrive as slowly as flow.MinRate, but no slower, and it must not stall.
func TestSnapshotRate(t *testing.T) {
	const stall = 3 * time.Second
	for name, c := range map[string]struct {
		// The sender writes this many bytes at each interval.
		bytes int
		every time.Duration
		whole bool
	}{
		"slow":   {flow.MinRate, time.Second, true},
		"5 kB/s": {5000, time.Second, true},
		"drip":   {flow.MinRate / 12, time.Second, false},
		"pauses": {10 * flow.MinRate, stall + 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			conn := NewConn((&flow.Limiter{Max: 1}).Admit(near, "a"))
			const size = 60 * flow.MinRate
			var sending sync.WaitGroup
			sending.Go(func() {
				for sent := 0; sent < size; sent += c.bytes {
					time.Sleep(c.every)
					if _, err := far.Write(make([]byte, min(c.bytes, size-sent))); err != nil {
						return
					}
				}
			})
			begun := time.Now()
			n, err := io.Copy(io.Discard, conn.Snapshot(size, stall))
			if whole := err == nil && n == size; whole != c.whole {
				t.Errorf("%s: %d bytes, error %v", name, n, err)
			}
			if err != nil && time.Since(begun) > 3*stall {
				t.Errorf("%s: the read took %s", name, time.Since(begun))
			}
			_, _ = conn.Close(), far.Close()
			sending.Wait()
		})
	}
}
