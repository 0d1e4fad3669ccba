package storage

import (
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
	"github.com/raftlookupd/raftlookupd/testkit/output"
)

// A write that waits for space resumes when there is some, and returns when the replica shuts down.
func TestWaitingForSpace(t *testing.T) {
	d := NewSpace()
	if !d.await() {
		t.Error("await reported a shutdown")
	}
	for _, ends := range []bool{false, true} {
		d.Note(errNoSpace)
		done := make(chan bool)
		go func() { done <- d.await() }()
		<-d.Blocked
		if ends {
			d.Close()
		} else {
			d.Clear()
		}
		if again := <-done; again == ends {
			t.Errorf("await = %v, want the opposite", again)
		}
	}
	d.Note(errNoSpace)
	if d.Full() != nil || d.await() {
		t.Error("await must return false after Close")
	}
}

func TestIsDiskFull(t *testing.T) {
	cases := map[error]bool{ErrDiskFull: true, &fs.PathError{Op: "write", Err: syscall.EIO}: false}
	for _, err := range platform.FullErrors() {
		cases[&fs.PathError{Op: "write", Err: err}], cases[fmt.Errorf("file resize error: %s", err)] = true, true
	}
	for err, want := range cases {
		if IsDiskFull(err) != want {
			t.Errorf("%v: %v", err, !want)
		}
	}
	if IsDiskFull(nil) {
		t.Error("no error")
	}
}

// While the disk is full, failed writes are not logged one by one.
func TestFullDiskIsLoggedOnce(t *testing.T) {
	lines := &output.Text{}
	space := NewSpace()
	space.WarnOfWrite(lines.Logger(), "one", errNoSpace)
	space.Note(errNoSpace)
	space.WarnOfWrite(lines.Logger(), "two", errNoSpace)
	space.WarnOfWrite(lines.Logger(), "three", syscall.EIO)
	if all := lines.String(); strings.Count(all, "\n") != 2 || strings.Contains(all, "two") {
		t.Errorf("unexpected log: %s", all)
	}
}

// Raft campaigns as soon as a hung vote is stored, and would be refused for the hang that has just ended.
func TestHangEndsWithItsWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		space := NewSpace()
		for range 100 {
			end := space.Time()
			time.Sleep(2 * stallLimit)
			if !space.Hangs() {
				t.Fatal("the disk does not count as hung")
			}
			if end(); space.Hangs() {
				t.Fatal("the disk still counts as hung after the write has ended")
			}
		}
	})
}
