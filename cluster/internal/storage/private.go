package storage

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

const (
	groupBits fs.FileMode = 0o070
	otherBits fs.FileMode = 0o007
)

// makePrivate closes the data path to other users, and returns the permissions that it removes. hashicorp/raft
// creates snapshots with the umask's mode, and whoever can open a lock file can keep the replica from starting.
// The group keeps its access if it may read the log, as on a volume that containers share through a group.
// Failures are ignored, because some file systems have no modes.
func (d *DataPath) makePrivate() (removed fs.FileMode) {
	removed = groupBits | otherBits
	if log, err := os.Stat(d.Path(LogFile)); err == nil && log.Mode()&groupBits != 0 {
		removed = otherBits
	}
	paths := []string{d.Path(LockFile), d.Path(claimFile), d.Path(SnapshotDir)}
	snapshots, _ := d.snapshotDirs() // These matter if SnapshotDir is a link.
	for _, name := range snapshots {
		if _, isSnapshot := parseSnapshotName(name); isSnapshot {
			paths = append(paths, filepath.Join(d.Path(SnapshotDir), name))
		}
	}
	if dir, err := filepath.EvalSymlinks(d.Dir); err == nil && isDedicated(dir) {
		paths = append(paths, dir)
	}
	for _, path := range paths {
		removePermissions(path, removed)
	}
	return removed
}

// removePermissions changes the mode of a file. It leaves a link alone, because others may use its target.
func removePermissions(path string, bits fs.FileMode) {
	if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSymlink == 0 && info.Mode()&bits != 0 {
		_ = os.Chmod(path, info.Mode()&^bits)
	}
}

// claimFile and backupFile are kept in the data path by other packages.
const (
	claimFile  = "serving"
	backupFile = "backup.json"
)

// isDedicated reports whether nobody else needs a directory: only its owner can write to it, it holds nothing
// but a replica's files, and it is not a mount point, whose mode belongs to whoever provides the volume.
func isDedicated(dir string) bool {
	info, err := os.Stat(dir)
	parent, parentErr := os.Stat(filepath.Join(dir, ".."))
	if err != nil || parentErr != nil || info.Mode()&0o022 != 0 || !platform.IsSameDevice(info, parent) {
		return false
	}
	entries, err := os.ReadDir(dir)
	return err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !isOwnFile(e.Name()) })
}

func isOwnFile(name string) bool {
	own := []string{LockFile, IdentityFile, StartsFile, PeersFile, KeysFile, LogFile, VotesFile, SnapshotDir,
		claimFile, backupFile}
	isIncoming, _ := filepath.Match(IncomingPattern, name)
	return isIncoming || slices.Contains(own, strings.TrimSuffix(name, tempSuffix))
}
