package datapath

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// Variable is the environment variable in which systemd lists a service's state directories; see
// systemd.exec(5).
const Variable = "STATE_DIRECTORY"

const (
	// dirName is the data directory's name inside the working directory.
	dirName = "raftlookupd.data"
	// The system path is the fallback for a service without a state directory.
	system = "/var/lib/raftlookupd"
	// lock is the file that a replica locks in its data path.
	lock = "lock"
	// minFree is the free space that a new replica needs to become ready, in bytes.
	minFree = 2 << 20
)

// Place is a candidate for the data directory.
type Place struct {
	// Path is absolute, or empty if there is no such candidate.
	Path string
	// Exists reports that the directory exists, and is writable or holds a replica's data.
	Exists bool
	// Writable reports that this user can write to the directory or create it, on a file system that
	// can hold a data path.
	Writable bool
	// Full reports that the directory holds no data yet, and that its disk has no room for any.
	Full bool
	// InUse reports that another process keeps its data there.
	InUse bool
	// Claimed reports that another process is using the directory and is not shutting down. See
	// Claim.
	Claimed bool
}

// Places holds all candidates.
type Places struct {
	// Working is inside the working directory.
	Working Place
	// State is the directory that the service manager created for this service.
	State Place
	// System is /var/lib/raftlookupd.
	System Place
}

// Choose returns the data directory. isAlone is true if the replica will run without peers. Only
// such a replica may fall back to a temporary directory. If the second result is true, the caller
// must create that directory.
//
// An existing directory under the working directory holds the data of an earlier run, so it takes
// precedence. If the working directory is /, as is usual under a service manager, no directory is
// created there.
func (p Places) Choose(isAlone bool) (path string, temporary bool) {
	place, directory := p.Working, filepath.Dir(p.Working.Path)
	switch {
	case p.Working.Exists:
	case p.State.Writable:
		place = p.State
	case p.Working.Writable && directory != filepath.Dir(directory):
	case p.System.Writable:
		place = p.System
	default:
		return p.Working.Path, isAlone
	}
	// A full disk is no reason to settle elsewhere, because the next start would come back here.
	return place.Path, isAlone && (place.InUse || place.Full)
}

// At returns the place with the given path, which is a result of Choose.
func (p Places) At(path string) Place {
	switch path {
	case p.Working.Path:
		return p.Working
	case p.State.Path:
		return p.State
	}
	return p.System
}

// Find inspects the candidates. stateDirectory is the value of STATE_DIRECTORY.
func Find(stateDirectory string) Places {
	p := Places{Working: Place{Path: dirName}, System: look(system)}
	if working, err := filepath.Abs(dirName); err == nil { // The working directory may have been deleted.
		p.Working = look(working)
	}
	if dirs := filepath.SplitList(stateDirectory); len(dirs) > 0 && filepath.IsAbs(dirs[0]) {
		p.State = look(dirs[0])
	}
	return p
}

func look(path string) Place {
	info, err := os.Stat(path)
	isDir := err == nil && info.IsDir()
	used := false
	if isDir {
		used, _ = Stored(path)
	}
	parent := path
	for errors.Is(err, os.ErrNotExist) && parent != filepath.Dir(parent) {
		parent = filepath.Dir(parent)
		_, err = os.Stat(parent)
	}
	p := Place{Path: path, Writable: probe(parent, used) == nil}
	p.Exists = isDir && (used || p.Writable)
	if free, err := platform.FreeSpace(parent); err == nil && p.Writable && !used {
		p.Full = free < minFree
	}
	// Testing a lock briefly acquires it, which could make a starting replica fail. Therefore test
	// the replica's lock only if no process has claimed the directory.
	p.Claimed = isLocked(filepath.Join(path, claimFile))
	p.InUse = p.Claimed || InUse(path)
	return p
}

// probe returns an error unless a replica can keep its files in a directory. Shared folders and network
// file systems may refuse locks, memory maps or syncs. If the directory holds data, probe tries none of
// these, so that a passing fault cannot make a replica start empty somewhere else.
func probe(dir string, holdsData bool) (err error) {
	f, err := os.CreateTemp(dir, ".raftlookupd-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	if holdsData {
		return nil
	}
	return checkFileSystem(f)
}

// checkFileSystem tries on a new file what a replica needs of its file system. Tests replace it.
var checkFileSystem = func(f *os.File) error {
	dir, err := os.Open(filepath.Dir(f.Name()))
	if err != nil {
		return err
	}
	return errors.Join(platform.Lock(f), platform.CheckMappable(f), platform.Sync(dir), dir.Close())
}

// Temporary creates a directory for the data of a single run. The caller must remove it.
func Temporary() (path string, err error) {
	// A container may have /dev/shm but no /tmp.
	err = errors.New("no writable directory with free space was found: set -data-path")
	for _, parent := range []string{os.TempDir(), "/dev/shm"} {
		if place := look(filepath.Join(parent, "raftlookupd-new")); place.Writable && !place.Full {
			if path, err = os.MkdirTemp(parent, "raftlookupd-"); err == nil {
				break
			}
		}
	}
	return path, err
}
