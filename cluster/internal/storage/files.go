package storage

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// maxJSONSize bounds the size of the JSON files that are read. The largest, PeersFile, is a few
// kilobytes.
const maxJSONSize = 1 << 20

// ReadJSON verifies a file that WriteJSON or an earlier release wrote, and decodes it into value.
// ReadJSON reports whether the file has a checksum. Errors wrap ErrData, and also fs.ErrNotExist if
// the file is missing.
func (d *DataPath) ReadJSON(file string, value any) (hasChecksum bool, err error) {
	hasChecksum, err = readJSON(d.Path(file), value)
	return hasChecksum, d.unusable(file, err)
}

// readJSON reads a JSON file into value. The file is decoded even if the checksum does not match,
// so that callers can check the file's format version.
func readJSON(path string, value any) (hasChecksum bool, err error) {
	raw, err := readSmallFile(path)
	if err != nil {
		return false, err
	}
	hasChecksum, err = verifyJSON(raw)
	return hasChecksum, cmp.Or(err, json.Unmarshal(raw, value))
}

// unusable adds the file's name and advice to an error from readJSON. The result is nil if err is
// nil.
func (d *DataPath) unusable(file string, err error) error {
	var system *fs.PathError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &system):
		return DataError(d.Dir, "cannot read %s: %w: %s", file, err, CheckDisk)
	}
	if file == PeersFile {
		return d.refuse("%s is corrupt (%w): it will be rebuilt", file, err)
	}
	return d.refuse("%s is corrupt (%w): %s", file, err, moveAway)
}

// tooNew returns the error for a file with an unknown format version. err is the result of
// readJSON.
func (d *DataPath) tooNew(file string, err error) error {
	const newer = "was written by a newer version of raftlookupd: upgrade this replica"
	if errors.Is(err, errChecksum) {
		return d.refuse("%s is corrupt (%w), or %s; if no newer version has run here, %s",
			file, err, newer, moveAway)
	}
	return d.refuse(newer)
}

func readSmallFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	raw, err := io.ReadAll(io.LimitReader(f, maxJSONSize+1))
	if err == nil && len(raw) > maxJSONSize {
		return nil, fmt.Errorf("file is larger than %d bytes", maxJSONSize)
	}
	return raw, err
}

// WriteJSON replaces a file with the JSON encoding of value, plus a checksum. The value must encode
// as a JSON object.
func (d *DataPath) WriteJSON(file string, value any) error {
	var indented bytes.Buffer
	raw, err := json.Marshal(value)
	if err == nil {
		err = json.Indent(&indented, addJSONChecksum(raw), "", "  ")
	}
	if err != nil {
		return fmt.Errorf("encode %s: %w", file, err)
	}
	return d.Replace(file, indented.Bytes())
}

// Replace writes a file atomically and durably: after a crash the file has either the old or the
// new content. The file keeps its owner and permissions, and if it is a symbolic link, the link's
// target is replaced instead.
func (d *DataPath) Replace(file string, content []byte) error {
	path, err := platform.FollowLinks(d.Path(file))
	if err == nil {
		err = d.writeReplacement(path, content)
	}
	if err == nil {
		err = platform.Rename(path+tempSuffix, path)
	}
	if err != nil {
		return DataError(d.Dir, "cannot write %s: %w: %s", file, err, CheckDisk)
	}
	return d.sync(filepath.Dir(path))
}

// tempSuffix marks a file or a snapshot that is still being written.
const tempSuffix = ".tmp"

// writeReplacement writes and syncs the temporary file that is to replace path.
func (d *DataPath) writeReplacement(path string, content []byte) error {
	f, err := d.createReplacement(path)
	if err != nil {
		return err
	}
	// Ignore the error. An unprivileged user cannot preserve another user's ownership, for example
	// when a container gets a new UID and shares the volume through its group. The replica must
	// still be able to save its state.
	_ = platform.CopyOwnerAndMode(f, path)
	if err := d.writeSynced(f, content); err != nil {
		_ = os.Remove(f.Name()) // If that fails too, the next replacement removes the file.
		return err
	}
	return nil
}

// createReplacement creates the temporary file that is to replace path. Only the file's owner may
// read it, because some files hold secrets.
func (d *DataPath) createReplacement(path string) (*os.File, error) {
	temp := path + tempSuffix
	// A temporary file left by a crash may belong to another user or be a link, so it is never
	// reused.
	if info, err := os.Lstat(temp); err == nil && !info.IsDir() {
		if err := os.Remove(temp); err != nil {
			return nil, err
		}
	}
	f, err := os.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		d.adopt(temp)
	}
	return f, err
}

// writeSynced writes content to f, syncs it and closes it.
func (d *DataPath) writeSynced(f *os.File, content []byte) error {
	_, err := f.Write(content)
	return errors.Join(err, d.fsync(f), f.Close())
}

// sync makes the entries of a directory durable.
func (d *DataPath) sync(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return DataError(d.Dir, "cannot be opened: %w: %s", err, CheckDisk)
	}
	if err := errors.Join(d.fsync(f), f.Close()); err != nil {
		return DataError(d.Dir, "cannot be synced: %w: %s", err, CheckDisk)
	}
	return nil
}

// adopt takes files that root has created, and makes them belong to the owner of IdentityFile. The
// service user can then still start the replica after root has run or recovered it. Symbolic links
// are not followed. Failures are ignored, because some file systems and containers do not let root
// change owners.
func (d *DataPath) adopt(paths ...string) {
	if os.Geteuid() != 0 {
		return
	}
	identity, err := os.Stat(d.Path(IdentityFile))
	if err != nil {
		return
	}
	owner := platform.OwnerOf(identity)
	for _, path := range paths {
		if info, err := os.Lstat(path); err == nil && owner.UID != 0 && platform.OwnerOf(info).UID == 0 {
			_ = os.Lchown(path, owner.UID, owner.GID)
		}
	}
}

// erase deletes a file or directory in the data path. For a symbolic link it deletes the data and
// keeps the link, so that new data is written to the same place.
func (d *DataPath) erase(file string) error {
	path, err := platform.FollowLinks(d.Path(file))
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if path == d.Path(file) {
		return os.RemoveAll(path)
	}
	if !info.IsDir() {
		return errors.Join(os.Remove(path), d.sync(filepath.Dir(path)))
	}
	// The linked directory may hold other files, so delete only the snapshots in it.
	dirs, err := d.snapshotDirs()
	for _, name := range dirs {
		if _, ok := parseSnapshotName(name); ok {
			err = errors.Join(err, os.RemoveAll(filepath.Join(path, name)))
		}
	}
	return errors.Join(err, d.sync(path))
}
