package disk

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// Disk is an ext4 file system of its own.
type Disk struct {
	Dir string // mount point as seen from here

	size  int64
	shell *exec.Cmd
	tell  io.WriteCloser
	hears *bufio.Scanner

	mu     sync.Mutex // held while the shell runs a command
	frozen int        // number of Freeze calls without a Thaw

	using sync.Mutex // held while the disk has to be mounted, and while it is not; locked after mu
}

// script runs commands on the image $0 that is mounted at $1. It ignores the signals of a terminal, because a file
// system that stays frozen can never be unmounted.
const script = `
trap '' INT TERM HUP
while read -r command; do eval "$command" 2>&1 && echo done || echo failed; done
fsfreeze -u "$1" 2>/dev/null
exec umount -l "$1"`

const (
	mount = `mount -o loop "$0" "$1"`
	thaw  = `fsfreeze -u "$1"`
)

// New makes a disk of size bytes, with its files below dir. They take only the space that is written.
func New(dir string, size int64) (*Disk, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	image, at := filepath.Join(dir, "image"), filepath.Join(dir, "mounted")
	if err := errors.Join(os.MkdirAll(at, 0o755), os.WriteFile(image, nil, 0o600),
		os.Truncate(image, size)); err != nil {
		return nil, err
	}
	if out, err := exec.Command("mkfs.ext4", "-q", "-F", image).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("mkfs.ext4 (Debian package e2fsprogs): %w: %s", err, out)
	}
	d := &Disk{size: size, shell: exec.Command("unshare", "--mount", "sh", "-c", script, image, at)}
	in, err := d.shell.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := d.shell.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := d.shell.Start(); err != nil {
		return nil, err
	}
	d.tell, d.hears = in, bufio.NewScanner(out)
	d.Dir = fmt.Sprintf("/proc/%d/root%s", d.shell.Process.Pid, at)
	if err := d.order(mount); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// order makes the shell run a command. The caller holds the lock.
func (d *Disk) order(command string) error {
	if _, err := fmt.Fprintln(d.tell, command); err != nil {
		return err
	}
	var said []string
	for d.hears.Scan() {
		switch line := d.hears.Text(); line {
		case "done":
			return nil
		case "failed":
			return fmt.Errorf("%s: %s", command, strings.Join(said, "; "))
		default:
			said = append(said, line)
		}
	}
	return fmt.Errorf("%s: the shell has ended: %s", command, strings.Join(said, "; "))
}

// Freeze makes every write hang until Thaw was called as often as Freeze.
func (d *Disk) Freeze() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.frozen++
	if d.frozen > 1 {
		return nil
	}
	return d.order(`fsfreeze -f "$1"`)
}

// Thaw ends a Freeze, unless a loss of power has ended it.
func (d *Disk) Thaw() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.frozen == 0 {
		return nil
	}
	d.frozen--
	if d.frozen > 0 {
		return nil
	}
	return d.order(thaw)
}

// Fill uses up the free space until free is called. free is never nil.
func (d *Disk) Fill() (free func() error, err error) {
	d.using.Lock()
	defer d.using.Unlock()
	f, err := os.CreateTemp(d.Dir, "full-")
	if err != nil {
		if errors.Is(err, unix.ENOSPC) {
			err = nil
		}
		return func() error { return nil }, err
	}
	defer f.Close()
	free = func() error {
		d.using.Lock()
		defer d.using.Unlock()
		if err := os.Remove(f.Name()); !errors.Is(err, os.ErrNotExist) { // it may be gone with the power
			return err
		}
		return nil
	}
	var end int64
	// The bound keeps it from filling the machine's own disk, if this one could not be mounted again.
	for piece := d.size; piece >= 1<<10 && end < d.size; {
		switch err := unix.Fallocate(int(f.Fd()), 0, end, piece); {
		case errors.Is(err, unix.ENOSPC):
			piece /= 2
		case err != nil:
			return free, fmt.Errorf("fill a disk: %w", err)
		default:
			end += piece
		}
	}
	return free, nil
}

// LosePower discards what was written and not synced, as a power loss does. No process may have a file open on the
// disk.
func (d *Disk) LosePower() error {
	const (
		shutdown   = 0x8004587d // EXT4_IOC_SHUTDOWN (linux/fs/ext4/ext4.h)
		noLogFlush = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH
	)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.frozen > 0 { // no later Thaw could reach it
		d.frozen = 0
		if err := d.order(thaw); err != nil {
			return err
		}
	}
	d.using.Lock()
	defer d.using.Unlock()
	dir, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	err = unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, noLogFlush)
	if err := errors.Join(err, dir.Close()); err != nil {
		return fmt.Errorf("cut the power of a disk: %w", err)
	}
	return errors.Join(d.order(`umount "$1"`), d.order(mount))
}

// Close unmounts the disk once no process uses it. Its image stays.
func (d *Disk) Close() error {
	err := d.tell.Close()
	for d.hears.Scan() { // until the shell has ended
	}
	return errors.Join(err, d.shell.Wait())
}
