package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

func TestFaultOf(t *testing.T) {
	d := &DataPath{Dir: "/data"}
	failed := func(cause error) error { return &fs.PathError{Op: "read", Path: "/data/raft.db", Err: cause} }
	for err, want := range map[error]error{
		DataError(d.Dir, "cannot be created: %w", failed(syscall.EEXIST)): ErrDiskFailed,
		DataError(d.Dir, "cannot write: %w", failed(errNoSpace)):          ErrDiskFull,
		DataError(d.Dir, "cannot open: %v", failed(syscall.EIO)):          ErrDiskFailed,
		d.Damaged(LogFile, failed(syscall.EBADMSG)):                       ErrDiskFailed,
		ErrDiskHangs:                                 ErrDiskHangs,
		d.Damaged(LogFile, errChecksum):              nil,
		d.Damaged(LogFile, failed(fs.ErrNotExist)):   nil,
		d.Damaged(LogFile, failed(syscall.EACCES)):   nil,
		d.BelongsToAnother("r2"):                     nil,
		d.tooNew(IdentityFile, nil):                  nil,
		DataError(d.Dir, "%w", fsm.ErrTooNew):        nil,
		DataError(d.Dir, "%w", ErrIncarnation):       nil,
		fmt.Errorf("listen: %w", syscall.EADDRINUSE): nil,
	} {
		if got := FaultOf(err); !errors.Is(got, want) || strings.Contains(fmt.Sprint(got), d.Dir) {
			t.Errorf("FaultOf(%v) = %v, want %v without a path", err, got, want)
		}
	}
}

func TestImpossibleDataPathIsNoFault(t *testing.T) {
	base := t.TempDir()
	file := filepath.Join(base, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	dirs := []string{file, filepath.Join(file, "below"), filepath.Join(base, strings.Repeat("long", 100))}
	for link, target := range map[string]string{"loop": "loop", "dangling": "missing/volume"} {
		if dir := filepath.Join(base, link); TrySymlink(t, target, dir) {
			dirs = append(dirs, dir)
		}
	}
	for _, dir := range dirs {
		_, err := OpenDataPath(dir, "r1", false)
		for _, err := range []error{err, Probe(host.Host{}, dir)} {
			if !errors.Is(err, ErrData) || FaultOf(err) != nil {
				t.Errorf("%v is the fault %v", err, FaultOf(err))
			}
		}
	}
}

// A first start can blame the setting. A data path that has been in use was set correctly.
func TestReadOnlyDiskIsAFaultOnceInUse(t *testing.T) {
	dir := t.TempDir()
	readOnly := host.Host{SyncHook: func(string) error { return platform.ErrReadOnly }}
	if _, err := OpenDataPathOn(readOnly, dir, "r1", true); err == nil || FaultOf(err) != nil {
		t.Errorf("at the first start, %v is the fault %v", err, FaultOf(err))
	}
	d, err := OpenDataPath(dir, "r1", true)
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
	if _, err := OpenDataPathOn(readOnly, dir, "renamed", true); !errors.Is(FaultOf(err), ErrDiskFailed) {
		t.Errorf("at a later start, %v is the fault %v", err, FaultOf(err))
	}
}

func TestSpaceWaitsOutEveryError(t *testing.T) {
	for _, err := range []error{syscall.EBADMSG, syscall.EACCES, errors.New("database not open")} {
		space := NewSpace()
		if !space.Note(err) || CauseOf(space.Fault()).Error() != err.Error() {
			t.Errorf("after %v, the fault is %v", err, space.Fault())
		}
	}
}

func TestCauseOfAnUnreadablePage(t *testing.T) {
	for err, want := range map[error]string{
		fmt.Errorf("%w: page 7", ErrUnreadablePage):                  ErrUnreadablePage.Error(),
		fmt.Errorf("%w: page 7: %w", ErrUnreadablePage, syscall.EIO): "unreadable log page: " + syscall.EIO.Error(),
		fmt.Errorf("sync: %w", syscall.EIO):                          syscall.EIO.Error(),
	} {
		if got := CauseOf(asFault(err)).Error(); got != want {
			t.Errorf("the cause of %v is %s", err, got)
		}
	}
}

func TestShortageIsNoFaultOfTheDisk(t *testing.T) {
	for _, shortage := range errShortages {
		short := host.Host{SyncHook: func(string) error { return shortage }}
		if err := FaultOf(Probe(short, t.TempDir())); err != nil {
			t.Error(err)
		}
	}
}

// Only a file of the wrong type, or a new data path that cannot exist, is the operator's mistake.
func TestWhatCountsAsAWrongSetting(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile(LogFile, nil, 0o600), os.Mkdir(SnapshotDir, 0o700)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		path    string
		cause   error
		mistake bool
	}{
		{".", syscall.EIO, false},
		{LogFile, syscall.EIO, false},
		{SnapshotDir, syscall.EIO, false},
		{LockFile, fs.ErrNotExist, true}, // As in /proc.
	} {
		err := checkSetting(".", DataError(".", "%w", &fs.PathError{Op: "open", Path: c.path, Err: c.cause}))
		if (FaultOf(err) == nil) != c.mistake {
			t.Errorf("%v is the fault %v", err, FaultOf(err))
		}
	}
}
