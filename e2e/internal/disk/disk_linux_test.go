package disk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func disk(t *testing.T) *Disk {
	t.Helper()
	d, err := New(t.TempDir(), 64<<20)
	if err != nil {
		if os.Getenv("E2E_STRICT") == "1" {
			t.Fatalf("cannot create a disk, and E2E_STRICT=1: %v", err)
		}
		t.Skip("cannot create a disk: ", err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

func write(path string, sync bool) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = f.WriteString("text")
	if sync {
		err = errors.Join(err, f.Sync())
	}
	return errors.Join(err, f.Close())
}

func TestLosePower(t *testing.T) {
	d := disk(t)
	synced, other := filepath.Join(d.Dir, "synced"), filepath.Join(d.Dir, "other")
	if err := errors.Join(write(synced, true), write(other, false), d.LosePower()); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(synced); string(text) != "text" {
		t.Errorf("the synced file contains %q (%v)", text, err)
	}
	if _, err := os.Stat(other); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the unsynced file survived (%v)", err)
	}
	if err := write(other, true); err != nil {
		t.Error("afterwards:", err)
	}
}

func TestFill(t *testing.T) {
	d := disk(t)
	free, err := d.Fill()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(d.Dir, "file")
	if err := write(path, true); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a full disk accepted a write (%v)", err)
	}
	if err := errors.Join(free(), write(path, true)); err != nil {
		t.Error(err)
	}
}

func TestFillWhilePowerIsLost(t *testing.T) {
	d := disk(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	filled := make(chan error, 1)
	go func() {
		var errs []error
		for ctx.Err() == nil {
			free, err := d.Fill()
			errs = append(errs, err, free())
		}
		filled <- errors.Join(errs...)
	}()
	for range 10 {
		if err := d.LosePower(); err != nil {
			t.Error(err)
		}
	}
	stop()
	if err := <-filled; err != nil {
		t.Error(err)
	}
}

// TestFillTakesNoMoreThanTheDisk mounts a larger file system over the disk, as if the disk's own
// mount had failed. Fill must not fill that one.
func TestFillTakesNoMoreThanTheDisk(t *testing.T) {
	d := disk(t)
	if err := d.run(`mount -t tmpfs -o size=128m none "$1"`); err != nil {
		t.Fatal(err)
	}
	free, err := d.Fill()
	if err != nil {
		t.Fatal(err)
	}
	var left syscall.Statfs_t
	if err := errors.Join(syscall.Statfs(d.Dir, &left), free()); err != nil {
		t.Error(err)
	}
	if left.Bavail == 0 {
		t.Error("Fill filled a different file system")
	}
}

func TestFreeze(t *testing.T) {
	d := disk(t)
	if err := d.Freeze(); err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() { written <- write(filepath.Join(d.Dir, "file"), true) }()
	select {
	case err := <-written:
		t.Errorf("a frozen disk accepted a write (%v)", err)
		written <- err
	case <-time.After(100 * time.Millisecond):
	}
	if err := errors.Join(d.Thaw(), <-written); err != nil {
		t.Error(err)
	}
}

func TestLosePowerEndsAFreeze(t *testing.T) {
	d := disk(t)
	if err := errors.Join(d.Freeze(), d.Freeze(), d.LosePower(), write(filepath.Join(d.Dir, "file"), true),
		d.Thaw(), d.Thaw()); err != nil {
		t.Error(err)
	}
}
