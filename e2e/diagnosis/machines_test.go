package diagnosis

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/disk"
	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// runEnd undoes a fault whose begin function has set s.end.
func (s *scene) runEnd() error { return s.end() }

// ownDisk gives a replica its own disk before it starts. Replicas are numbered from 1.
func (s *scene) ownDisk(t *testing.T, number int) *disk.Disk {
	t.Helper()
	r := s.Replicas[number-1]
	d, err := disk.New(filepath.Join(r.Dir, "disk"), 1<<28)
	harness.Needs(t, err)
	t.Cleanup(func() {
		if r.Process != nil {
			r.Process.Kill()
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	data := filepath.Join(d.Dir, "data")
	if err := errors.Join(os.Mkdir(data, 0o755), os.Symlink(data, r.DataPath())); err != nil {
		t.Fatal(err)
	}
	return d
}

// change commits a few changes, so that every replica writes to its disk.
func (s *scene) change() (err error) {
	for _, topic := range []string{"a", "b", "c", "d"} {
		err = errors.Join(err, s.Replicas[0].Create(s.ctx, fmt.Sprint(topic, time.Now().UnixMilli())))
	}
	return err
}

func kill(numbers ...int) func(*scene) error {
	return func(s *scene) error {
		for _, n := range numbers {
			s.Replicas[n-1].Process.Kill()
		}
		return nil
	}
}

func (s *scene) restart(number int) error {
	r := s.Replicas[number-1]
	_, err := r.Process.Stop(s.ctx)
	return errors.Join(err, r.Start())
}

func setClock(number int, ahead time.Duration) func(*scene) error {
	return func(s *scene) error {
		if runtime.GOARCH != "amd64" {
			return errors.ErrUnsupported
		}
		_, err := fleet.Until(s.ctx, stepTimeout, func() error {
			return s.Replicas[number-1].Process.SetWallClock(ahead)
		})
		return err
	}
}

// limitFiles lowers the open-file limit of a running replica.
func (s *scene) limitFiles(number, files int) error {
	out, err := exec.Command("prlimit", fmt.Sprintf("--nofile=%d:", files), "--pid",
		fmt.Sprint(s.Replicas[number-1].Process.Pid())).CombinedOutput()
	if err != nil {
		return fmt.Errorf("prlimit: %w: %s", err, out)
	}
	return nil
}

// grow adds a replica, as `raftlookupd -join ADDRESS` does.
func (s *scene) grow() error {
	r, err := s.Spare()
	if err != nil {
		return err
	}
	s.Replicas = append(s.Replicas, r)
	return r.StartAs(s.Programs().Raftlookupd, "-join", s.Replicas[0].IP)
}
