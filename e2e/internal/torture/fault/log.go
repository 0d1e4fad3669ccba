package fault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// BlockLog makes the victim the leader and sends its log output to a full pipe that nobody reads.
func BlockLog(s *Scene, victim *fleet.Replica) Fault {
	return Fault{
		What:     "a blocked log of " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			from, to, err := os.Pipe()
			if err != nil {
				return nil, err
			}
			// room is a pipe capacity large enough for everything that the replica logs before it
			// becomes the leader.
			const room = 1 << 20
			_, err = unix.FcntlInt(from.Fd(), unix.F_SETPIPE_SZ, room)
			end := func() error {
				read := make(chan error, 1)
				go func() { read <- addToLog(victim, from) }()
				ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
				defer cancel()
				// Try a graceful stop before the kill, because the replica may still be blocked
				// writing a panic message to the pipe.
				victim.Process.Stop(ctx)
				victim.Process.Kill()
				return errors.Join(to.Close(), <-read, from.Close(), logElsewhere(s, victim, nil))
			}
			return end, errors.Join(err, logElsewhere(s, victim, to), s.Lead(ctx, victim), fillPipe(to))
		},
	}
}

// fillPipe writes to a pipe until it is full.
func fillPipe(pipe *os.File) error {
	// Making this descriptor nonblocking would also affect the replica, which shares its file
	// status flags. Reopen the pipe to get independent flags.
	own, err := unix.Open(fmt.Sprintf("/proc/self/fd/%d", pipe.Fd()), unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(own)
	for size := 4096; size > 0 && (err == nil || errors.Is(err, unix.EINTR)); {
		_, err = unix.Write(own, make([]byte, size))
		if errors.Is(err, unix.EAGAIN) {
			size, err = size/2, nil
		}
	}
	return err
}

// HangDisk makes the victim the leader, with its data and its log file on one disk, and then
// freezes that disk.
func HangDisk(s *Scene, victim *fleet.Replica) Fault {
	return Fault{
		What:     "hung disk with the data and the log of " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			d := s.Disks[victim.Name()]
			if d == nil {
				return nil, errors.New("the replica has no disk of its own")
			}
			log, err := os.Create(filepath.Join(d.Dir, "log"))
			if err != nil {
				return nil, err
			}
			end := func() error {
				err := d.Thaw()
				victim.Process.Kill()
				whole := io.NewSectionReader(log, 0, math.MaxInt64)
				return errors.Join(err, addToLog(victim, whole), logElsewhere(s, victim, nil), log.Close())
			}
			return end, errors.Join(logElsewhere(s, victim, log), s.Lead(ctx, victim), d.Freeze())
		},
	}
}

// logElsewhere restarts a replica with its output redirected to the given file. If the file is nil,
// the output goes to the replica's usual log.
func logElsewhere(s *Scene, victim *fleet.Replica, to *os.File) error {
	victim.Process.Kill()
	victim.LogTo(to)
	return start(s, []*fleet.Replica{victim})
}

// addToLog appends a replica's redirected output to its usual log, so that the output is searched
// for panics too.
func addToLog(victim *fleet.Replica, elsewhere io.Reader) error {
	text, err := io.ReadAll(elsewhere)
	if err != nil {
		return err
	}
	own, err := os.OpenFile(victim.Process.LogPath, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	// Drop the padding that filled the pipe.
	_, err = own.Write(bytes.ReplaceAll(text, []byte{0}, nil))
	return errors.Join(err, own.Close())
}
