package ctl

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// writeAtomically creates or replaces the file that path leads to, and syncs it. fill writes the content
// to a temporary file named .NAME.DIGITS, which has the given mode. If fill fails, nothing is changed.
// install gives that file its name, and is os.Rename or renameToNew.
func writeAtomically(
	path string, mode fs.FileMode, install func(temp, target string) error, fill func(temp *os.File) error,
) error {
	target, err := platform.FollowLinks(path)
	if err != nil {
		return err
	}
	dir := filepath.Dir(target)
	// Unlike os.CreateTemp, this lets the umask decide about the mode.
	name := filepath.Join(dir, fmt.Sprintf(".%s.%d", filepath.Base(target), rand.Uint32()))
	temp, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer func() { _ = os.Remove(name) }() // After install, there is nothing left to remove.
	if err := errors.Join(fill(temp), temp.Sync(), temp.Close()); err != nil {
		return err
	}
	if err := install(name, target); err != nil {
		return err
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(platform.Sync(d), d.Close())
}

// renameToNew is like os.Rename, but fails with errFileExists instead of replacing a file. Where the file system
// has no hard links, it can miss a file that appears at the same moment.
func renameToNew(temp, target string) error {
	if os.Link(temp, target) == nil {
		return os.Remove(temp)
	}
	if err := checkFileIsNew(target, false); err != nil {
		return err
	}
	return os.Rename(temp, target)
}
