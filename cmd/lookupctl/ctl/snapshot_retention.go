package ctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// backupNameLayout is the time layout of the file names that `snapshot save --keep` uses. The names
// sort chronologically.
const backupNameLayout = "registry-20060102T150405Z.snap"

// saveAndPrune saves a snapshot in dir under a timestamped name, and then deletes the oldest files
// with such names. The keep argument is the number of files that remain. A failed save deletes
// nothing.
func (p *program) saveAndPrune(ctx context.Context, dir string, keep int, force bool) error {
	if keep < 1 {
		return usagef("--keep must be at least 1, not %d", keep)
	}
	if info, err := os.Stat(dir); err != nil {
		return fmt.Errorf("--keep requires an existing directory: %w", err)
	} else if !info.IsDir() {
		return fmt.Errorf("--keep requires a directory, but %s is a file", dir)
	}
	name := p.clock().UTC().Format(backupNameLayout)
	if err := p.save(ctx, filepath.Join(dir, name), force); err != nil {
		return err
	}
	if err := p.pruneBackups(dir, name, keep); err != nil {
		return fmt.Errorf("the snapshot is saved, but old ones could not be deleted: %w", err)
	}
	return nil
}

// pruneBackups deletes the oldest backups in dir. The keep argument is the number of backups that
// remain. The current backup always remains, even if the clock was set back and other backups
// appear to be newer.
func (p *program) pruneBackups(dir, current string, keep int) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var others []string
	for _, entry := range entries {
		if entry.Type().IsRegular() && entry.Name() != current && isBackupName(entry.Name()) {
			others = append(others, filepath.Join(dir, entry.Name()))
		}
	}
	var errs []error
	for _, path := range others[:max(0, len(others)+1-keep)] {
		if err := os.Remove(path); err != nil {
			errs = append(errs, err)
			continue
		}
		p.note("deleted %s", path)
	}
	return errors.Join(errs...)
}

func isBackupName(name string) bool {
	taken, err := time.Parse(backupNameLayout, name)
	// time.Parse also accepts fractional seconds, which the layout never produces. Formatting the
	// time again rules out such names.
	return err == nil && taken.Format(backupNameLayout) == name
}
