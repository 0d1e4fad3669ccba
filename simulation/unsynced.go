package simulation

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// boltFile is synced by bbolt itself, as part of each write.
const boltFile = "raft.db"

// durable tracks which of a process's writes would survive a power cut. It covers only the files at the
// top level of the data path. A file's content is durable once the file is synced, and its name is
// durable once the directory is synced.
type durable struct {
	dir string

	mu sync.Mutex
	// names holds the directory as of its last sync.
	names map[string]fs.FileInfo
	// contents holds each file as of its last sync.
	contents []syncedFile
}

type syncedFile struct {
	info    fs.FileInfo
	content []byte
}

// newDurable treats everything that is in dir now as durable.
func newDurable(dir string) *durable {
	d := &durable{dir: dir}
	d.synced(dir)
	for name := range d.names {
		d.synced(filepath.Join(dir, name))
	}
	return d
}

// listFiles returns the files in dir whose durability is tracked.
func listFiles(dir string) map[string]fs.FileInfo {
	files := make(map[string]fs.FileInfo)
	entries, _ := os.ReadDir(dir) // The daemon may not have created the directory yet.
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && info.Mode().IsRegular() && entry.Name() != boltFile {
			files[entry.Name()] = info
		}
	}
	return files
}

// synced records a sync of the file or directory at path.
func (d *durable) synced(path string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if path == d.dir {
		d.names = listFiles(d.dir)
		return
	}
	if filepath.Dir(path) != d.dir || filepath.Base(path) == boltFile {
		return
	}
	info, err := os.Stat(path)
	content, unreadable := os.ReadFile(path)
	if err == nil && unreadable == nil {
		d.contents = append(d.contents, syncedFile{info, content})
	}
}

// revert undoes the writes that are not durable. It works on a copy of the data path, whose
// location is the argument.
func (d *durable) revert(image string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var errs []error
	for name := range listFiles(image) {
		errs = append(errs, os.Remove(filepath.Join(image, name)))
	}
	for name, info := range d.names {
		var content []byte
		for _, file := range slices.Backward(d.contents) {
			if os.SameFile(file.info, info) {
				content = file.content
				break
			}
		}
		errs = append(errs, os.WriteFile(filepath.Join(image, name), content, info.Mode().Perm()))
	}
	return errors.Join(errs...)
}
