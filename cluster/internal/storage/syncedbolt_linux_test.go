package storage

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// Cutting the file short raises the same signal as a failed disk.
func TestFaultOnTheMapIsAnError(t *testing.T) {
	withLog(t, func(s *Stores) {
		content, err := os.ReadFile(s.logPath)
		if err := errors.Join(err, os.Truncate(s.logPath, 2*s.Bolt.pageSize)); err != nil {
			t.Fatal(err)
		}
		for _, err := range []error{s.Bolt.GetLog(100, &raft.Log{}), s.Bolt.StoreLogs(fillerEntries(1, 201, 201))} {
			if fault := asFault(err); !errors.Is(fault, syscall.EIO) || !errors.Is(fault, ErrUnreadablePage) {
				t.Errorf("error %v, want EIO on an unreadable page", err)
			}
		}
		// bbolt would crash if it were asked to open this file.
		if s.TrySpace() == nil {
			t.Error("the write succeeded, want an error")
		}
		_, err = s.Bolt.file.WriteAt(content, 0)
		if err := errors.Join(err, s.TrySpace(), s.Bolt.GetLog(100, &raft.Log{})); err != nil {
			t.Errorf("after the repair: %v", err)
		}
	})
}

// bbolt's own rollback would read every page in another goroutine, and crash the process on a bad one.
func TestFailedCommitDoesNotReadTheMap(t *testing.T) {
	withLog(t, func(s *Stores) {
		meta, err := readMetaOf(s.logPath)
		var limit syscall.Rlimit
		if err := errors.Join(err, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit)); err != nil {
			t.Fatal(err)
		}
		for page := uint64(2); page < meta.pages; page++ {
			if page == meta.root { // Set needs only this page.
				continue
			}
			if _, err := s.Bolt.file.WriteAt(make([]byte, pageHeaderSize), int64(page)*meta.pageSize); err != nil {
				t.Fatal(err)
			}
		}
		err = errors.Join(
			syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Max: limit.Max}),
			s.Bolt.Set(spaceKey, nil),
			syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit),
		)
		if !errors.Is(err, syscall.EFBIG) {
			t.Errorf("error %v, want EFBIG", err)
		}
	})
}
