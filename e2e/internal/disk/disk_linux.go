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

// Disk is a private ext4 file system.
type Disk struct {
	// Dir is the mount point, as seen from this process.
	Dir string

	size   int64
	shell  *exec.Cmd
	stdin  io.WriteCloser
	stdout *bufio.Scanner

	// mu is held while the shell runs a command.
	mu sync.Mutex
	// frozen is the number of Freeze calls without a matching Thaw.
	frozen int

	// mountMu prevents Fill from running concurrently with LosePower, which unmounts the disk. Lock
	// it after mu.
	mountMu sync.Mutex
}

// script is a shell loop that executes commands from its standard input. $0 is the disk image and
// $1 is its mount point. The script ignores SIGINT, SIGTERM and SIGHUP so that it always thaws the
// file system at the end, because a frozen file system cannot be unmounted.
const script = `
trap '' INT TERM HUP
while read -r command; do eval "$command" 2>&1 && echo done || echo failed; done
fsfreeze -u "$1" 2>/dev/null
exec umount -l "$1"`

const (
	mount = `mount -o loop "$0" "$1"`
	thaw  = `fsfreeze -u "$1"`
)

// New creates a disk of size bytes, backed by a sparse file below dir.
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
	d.stdin = in
	d.stdout = bufio.NewScanner(out)
	d.Dir = fmt.Sprintf("/proc/%d/root%s", d.shell.Process.Pid, at)
	if err := d.run(mount); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// run makes the shell run a command. The caller must hold d.mu.
func (d *Disk) run(command string) error {
	if _, err := fmt.Fprintln(d.stdin, command); err != nil {
		return err
	}
	var said []string
	for d.stdout.Scan() {
		switch line := d.stdout.Text(); line {
		case "done":
			return nil
		case "failed":
			return fmt.Errorf("%s: %s", command, strings.Join(said, "; "))
		default:
			said = append(said, line)
		}
	}
	return fmt.Errorf("%s: the shell has exited: %s", command, strings.Join(said, "; "))
}

// Freeze makes every write hang until Thaw has been called once for each call of Freeze.
func (d *Disk) Freeze() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.frozen++
	if d.frozen > 1 {
		return nil
	}
	return d.run(`fsfreeze -f "$1"`)
}

// Thaw undoes one Freeze, unless LosePower has already done so.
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
	return d.run(thaw)
}

// Fill uses up all free space on the disk. The returned function releases the space again, and is
// never nil.
func (d *Disk) Fill() (free func() error, err error) {
	d.mountMu.Lock()
	defer d.mountMu.Unlock()
	f, err := os.CreateTemp(d.Dir, "full-")
	if err != nil {
		if errors.Is(err, unix.ENOSPC) {
			err = nil
		}
		return func() error { return nil }, err
	}
	defer f.Close()
	free = func() error {
		d.mountMu.Lock()
		defer d.mountMu.Unlock()
		// The file may have been lost in a power failure.
		if err := os.Remove(f.Name()); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	}
	var end int64
	// Write no more than the size of the disk. If a remount has failed, the file is on the host's
	// own disk, which this loop must not fill.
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

// LosePower discards all writes that have not been synced, as a power failure would. No process may
// have a file open on the disk.
func (d *Disk) LosePower() error {
	const (
		// shutdown is EXT4_IOC_SHUTDOWN (linux/fs/ext4/ext4.h).
		shutdown = 0x8004587d
		// noLogFlush is EXT4_GOING_FLAGS_NOLOGFLUSH.
		noLogFlush = 2
	)
	d.mu.Lock()
	defer d.mu.Unlock()
	// Thaw first, because a file system cannot be thawed after it has been shut down.
	if d.frozen > 0 {
		d.frozen = 0
		if err := d.run(thaw); err != nil {
			return err
		}
	}
	d.mountMu.Lock()
	defer d.mountMu.Unlock()
	dir, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	err = unix.IoctlSetPointerInt(int(dir.Fd()), shutdown, noLogFlush)
	if err := errors.Join(err, dir.Close()); err != nil {
		return fmt.Errorf("cut the power of a disk: %w", err)
	}
	return errors.Join(d.run(`umount "$1"`), d.run(mount))
}

// Close unmounts the disk as soon as no process uses it. The image is kept.
func (d *Disk) Close() error {
	err := d.stdin.Close()
	// Drain the output until the shell exits.
	for d.stdout.Scan() {
	}
	return errors.Join(err, d.shell.Wait())
}
