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

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
)

// StickLog makes a replica the leader whose log goes to a full pipe without a reader.
func StickLog(s *Scene, victim *fleet.Replica) Fault {
	return Fault{
		What:     "a blocked log of " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			from, to, err := os.Pipe()
			if err != nil {
				return nil, err
			}
			const room = 1 << 20 // for its log lines until it leads
			_, err = unix.FcntlInt(from.Fd(), unix.F_SETPIPE_SZ, room)
			end := func() error {
				read := make(chan error, 1)
				go func() { read <- addToLog(victim, from) }()
				ctx, cancel := context.WithTimeout(context.Background(), stopPatience)
				defer cancel()
				victim.Process.Stop(ctx) // not at once by Kill, because a panic may wait until its text is read
				victim.Process.Kill()
				return errors.Join(to.Close(), <-read, from.Close(), logElsewhere(s, victim, nil))
			}
			return end, errors.Join(err, logElsewhere(s, victim, to), s.Lead(ctx, victim), stuff(to))
		},
	}
}

// stuff fills a pipe.
func stuff(pipe *os.File) error {
	// The program shares this end of the pipe. Only another descriptor can have a mode of its own.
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

// HangDisk makes a replica the leader whose data and log are on one disk, and makes each write to that disk hang.
func HangDisk(s *Scene, victim *fleet.Replica) Fault {
	return Fault{
		What:     "hung disk with the data and the log of " + victim.Name(),
		Replicas: []string{victim.Name()},
		Begin: func(ctx context.Context) (func() error, error) {
			d := s.Disks[victim.Name()]
			if d == nil {
				return nil, errors.New("it has no disk of its own")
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

// logElsewhere restarts a replica that writes its log to the file to, or to its own for nil.
func logElsewhere(s *Scene, victim *fleet.Replica, to *os.File) error {
	victim.Process.Kill()
	victim.LogTo(to)
	return start(s, []*fleet.Replica{victim})
}

// addToLog appends what a replica has written elsewhere to its own log, which is searched for panics.
func addToLog(victim *fleet.Replica, elsewhere io.Reader) error {
	text, err := io.ReadAll(elsewhere)
	if err != nil {
		return err
	}
	own, err := os.OpenFile(victim.Process.LogPath, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = own.Write(bytes.ReplaceAll(text, []byte{0}, nil)) // without the bytes that have filled the pipe
	return errors.Join(err, own.Close())
}
