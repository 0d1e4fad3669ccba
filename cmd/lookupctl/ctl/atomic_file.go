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
func writeAtomically(path string, mode fs.FileMode, fill func(temp *os.File) error) error {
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
	defer func() { _ = os.Remove(name) }() // After the rename, there is nothing left to remove.
	if err := errors.Join(fill(temp), temp.Sync(), temp.Close()); err != nil {
		return err
	}
	if err := os.Rename(name, target); err != nil {
		return err
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(platform.Sync(d), d.Close())
}
