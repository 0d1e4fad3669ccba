package raftnet

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// A connection is busy from the time it is opened or sends a request until a response arrives.
func TestConnectionIsBusyUntilItsResponse(t *testing.T) {
	s := &stream{}
	near, far := net.Pipe()
	defer func() { _ = far.Close() }()
	conn := s.track(near, "another")
	defer func() { _ = conn.Close() }()
	s.dropIdle("another")
	if conn.SetDeadline(time.Time{}) != nil {
		t.Error("the connection was closed before its first request")
	}
	go func() {
		b := make([]byte, 1)
		for range 2 {
			_, _ = far.Read(b)
		}
		_, _ = far.Write(b)
	}()
	for i, step := range []struct {
		do   func([]byte) (int, error)
		busy bool
	}{{conn.Write, true}, {conn.Write, true}, {conn.Read, false}} {
		if _, err := step.do(make([]byte, 1)); err != nil || conn.busy.Load() != step.busy {
			t.Errorf("step %d: busy %v, error %v", i, conn.busy.Load(), err)
		}
	}
}

// The library would read a response of any size into memory. The limit applies to each response
// separately.
func TestResponseSizeIsBounded(t *testing.T) {
	near, far := net.Pipe()
	c := new(stream).track(near, "f")
	defer func() { _, _ = c.Close(), far.Close() }()
	go func() {
		request := make([]byte, 1)
		for _, length := range []int{maxResponse, maxResponse, maxResponse + 1} {
			_, _ = far.Read(request)
			_, _ = far.Write(make([]byte, length))
		}
	}()
	for range 2 {
		if _, err := c.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, make([]byte, maxResponse)); err != nil {
			t.Fatal(err)
		}
	}
	_, _ = c.Write([]byte{0})
	if _, err := io.ReadFull(c, make([]byte, maxResponse+1)); !errors.Is(err, errResponseTooLong) {
		t.Errorf("error %v", err)
	}
}

// A quick response to a bulk request lowers the backoff once, however many reads it takes. A request
// without a deadline does not get one.
func TestResponseToABulkRequest(t *testing.T) {
	for timeout, want := range map[time.Duration]int32{time.Second: 2, 0: 3} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			c := new(stream).track(near, "f")
			defer func() { _, _ = c.Close(), far.Close() }()
			c.link.backoff.Store(3)
			if timeout > 0 {
				_ = c.SetDeadline(time.Now().Add(timeout))
			}
			go func() {
				time.Sleep(time.Millisecond)
				_, _ = far.Read(make([]byte, bulkBytes))
				_, _ = far.Write([]byte{0})
				_, _ = far.Write([]byte{0})
			}()
			_, err := c.Write(make([]byte, bulkBytes))
			if err == nil {
				_, err = io.ReadFull(c, make([]byte, 2))
			}
			if got := c.link.backoff.Load(); err != nil || got != want {
				t.Errorf("timeout %s: backoff %d, want %d (error: %v)", timeout, got, want, err)
			}
		})
	}
}
