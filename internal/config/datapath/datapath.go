package datapath

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Variable is the environment variable in which systemd names the folders of a service, see systemd.exec(5).
const Variable = "STATE_DIRECTORY"

const (
	// name is the folder's name in the working directory.
	name = "raftlookupd.data"
	// system is the folder of a service that has no other.
	system = "/var/lib/raftlookupd"
	// lock is the file that a replica locks in its data path.
	lock = "lock"
)

// Place is a folder that may get the data.
type Place struct {
	Path     string // absolute; "" for none
	Exists   bool
	Writable bool // this user can write there, or make the folder
	InUse    bool // another process keeps its data there
	Claimed  bool // that process is not stopping, see Claim
}

// Places are the folders in question.
type Places struct {
	Working Place // in the working directory
	State   Place // that a service manager has made for this service
	System  Place // for services of this name
}

// Choose returns the folder that gets the data. alone means that the replica is to have no others.
// Then temporary is true if the data must go to a temporary folder instead.
//
// A folder in the working directory that exists has the data of an earlier start, so it counts
// before all others. The root directory is where service managers start programs, and no place for
// data.
func (p Places) Choose(alone bool) (path string, temporary bool) {
	directory := filepath.Dir(p.Working.Path)
	switch {
	case p.Working.Exists:
		return p.Working.Path, alone && p.Working.InUse
	case p.State.Writable:
		return p.State.Path, alone && p.State.InUse
	case p.Working.Writable && directory != filepath.Dir(directory):
		return p.Working.Path, false
	case p.System.Writable:
		return p.System.Path, alone && p.System.InUse
	}
	return p.Working.Path, alone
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

// Find looks at the folders. state is the value of Variable.
func Find(state string) (Places, error) {
	working, err := filepath.Abs(name)
	if err != nil {
		return Places{}, fmt.Errorf("find the working directory: %w", err)
	}
	p := Places{Working: look(working), System: look(system)}
	if folders := filepath.SplitList(state); len(folders) > 0 && filepath.IsAbs(folders[0]) {
		p.State = look(folders[0])
	}
	return p, nil
}

func look(path string) Place {
	info, err := os.Stat(path)
	p := Place{Path: path, Exists: err == nil && info.IsDir()}
	parent := path
	for errors.Is(err, os.ErrNotExist) && parent != filepath.Dir(parent) {
		parent = filepath.Dir(parent)
		_, err = os.Stat(parent)
	}
	if f, err := os.CreateTemp(parent, ".raftlookupd-*"); err == nil {
		p.Writable = errors.Join(f.Close(), os.Remove(f.Name())) == nil
	}
	// Testing a lock takes it for a moment, so the lock of a replica that may be starting is left alone.
	p.Claimed = isLocked(filepath.Join(path, claimFile))
	p.InUse = p.Claimed || isLocked(filepath.Join(path, lock))
	return p
}

// Temporary makes a folder for the data of one start. The caller removes it.
func Temporary() (path string, err error) {
	for _, parent := range []string{"", "/dev/shm"} { // a container may have only the second
		path, failed := os.MkdirTemp(parent, "raftlookupd-")
		if failed == nil {
			return path, nil
		}
		err = errors.Join(err, failed)
	}
	return "", fmt.Errorf("no folder can be written: give -data-path one: %w", err)
}
