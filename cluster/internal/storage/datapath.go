package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// The files of a data path.
const (
	LockFile     = "lock"         // locked while a process uses the data path
	IdentityFile = "replica.json" // the Identity
	StartsFile   = "lives.json"   // the numbers and nonces of the newest starts
	BookFile     = "peers.json"   // what package peers knows of the other replicas
	KeysFile     = "keys.json"    // the secrets of the cluster, see package keys
	LogFile      = "raft.db"      // the log
	VotesFile    = "votes"        // the current term and the last vote, see VoteStore
	SnapshotDir  = "snapshots"    // a folder; the name is hashicorp/raft's
	// IncomingPattern matches the files of snapshots that are being received. RemoveLeftovers removes those that a
	// crash has left.
	IncomingPattern = "incoming-*.tmp"
)

// moveAway tells the operator what to do about data that cannot be trusted. It ends error messages.
const moveAway = "move the data path away and start again: a replica of a cluster gets everything back " +
	"from the others, a lone one starts empty and its nsqds register again"

// CheckDisk tells the operator what to do when the data cannot be reached but may be sound. It ends error messages.
const CheckDisk = "check the disk and this user's rights there, or choose another -data-path"

// DataPath is the folder of one replica, locked against a second process. Its methods may be called from any
// goroutine, apart from Reset, CountStart and Close.
type DataPath struct {
	Dir  string // the folder, as it was configured
	lock *os.File
	// ID (32 hexadecimal digits) and Name are those of the Identity. They do not change while the data path is open.
	ID, Name string

	// Host is the machine that the directory is on. Every sync goes through it.
	Host host.Host

	mu      sync.Mutex  // guards current
	writing await.Mutex // held during an Update, so that one change is written at a time
	current Identity
	formed  bool // see Formed

	// fsync makes a file or folder durable. It is host.Sync, which tests replace.
	fsync func(*os.File) error
}

// ErrData is wrapped by each error about the content of a data path or about the access to it.
var ErrData = errors.New("data path")

// DataError returns an error that wraps ErrData and names the folder dir. The format should end with advice, like
// moveAway or CheckDisk.
func DataError(dir, format string, args ...any) error {
	return fmt.Errorf("%w %s: %w", ErrData, dir, fmt.Errorf(format, args...))
}

// OpenDataPath locks the folder dir and reads its Identity. It creates a missing folder, with a random id and the
// given name. If nameGiven, a folder of another name is refused, unless its replica has been part of no cluster:
// then the replica is renamed. It also carries out the Reset of a replica that is Leaving. Errors wrap ErrData.
func OpenDataPath(dir, name string, nameGiven bool) (*DataPath, error) {
	return OpenDataPathOn(host.Host{}, dir, name, nameGiven)
}

// OpenDataPathOn is like OpenDataPath, but every sync of the data path and of its Stores goes through h.
func OpenDataPathOn(h host.Host, dir, name string, nameGiven bool) (*DataPath, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, DataError(dir, "cannot be made: %w: choose another -data-path", err)
	}
	d := &DataPath{Dir: dir, Host: h, fsync: h.Sync}
	lock, err := os.OpenFile(d.Path(LockFile), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, DataError(dir,
			"is not writable: %w: give this user the right to write, or choose another -data-path",
			err)
	}
	d.adopt(d.Path(LockFile))
	if err := d.takeLock(lock); err != nil {
		return nil, err
	}
	err = d.load(name, nameGiven)
	if err == nil && d.current.Phase == Leaving {
		err = d.reset()
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// OpenUnchanged locks an existing data path and reads its Identity, without writing or creating
// anything. It works on a read-only file system. Errors wrap ErrData, and also fs.ErrNotExist if
// dir holds no replica.
func OpenUnchanged(dir string) (*DataPath, error) {
	d := &DataPath{Dir: dir, fsync: platform.Sync}
	lock, err := os.OpenFile(d.Path(LockFile), os.O_RDWR, 0) // NFS locks only files that are open for writing.
	if err != nil {
		lock, err = os.Open(d.Path(LockFile))
	}
	switch {
	case errors.Is(err, fs.ErrNotExist): // No process uses the data path.
	case err != nil:
		return nil, DataError(dir, "cannot be locked: %w: %s", err, CheckDisk)
	default:
		if err := d.takeLock(lock); err != nil {
			return nil, err
		}
	}
	if d.current, err = d.readIdentity(); err != nil {
		d.Close()
		return nil, err
	}
	d.ID = d.current.ID
	d.Name = d.current.Name
	return d, nil
}

// takeLock locks the open LockFile until Close. It closes the file if it fails.
func (d *DataPath) takeLock(f *os.File) error {
	err := platform.Lock(f)
	if err == nil {
		d.lock = f
		return nil
	}
	_ = f.Close()
	if errors.Is(err, platform.ErrLocked) {
		return DataError(d.Dir, "is in use by another process: stop that one, or choose another -data-path")
	}
	return DataError(d.Dir, "cannot be locked: %w: choose a -data-path on a local file system", err)
}

// RemoveLeftovers deletes unfinished snapshots and the remains of removed ones, because hashicorp/raft never does.
// It must run after OpenStores, which makes sure that none of them is the newest.
func (d *DataPath) RemoveLeftovers() error {
	incoming, _ := filepath.Glob(d.Path(IncomingPattern))
	for _, path := range incoming {
		if err := os.Remove(path); err != nil {
			return DataError(d.Dir, "cannot remove an unfinished snapshot: %w: %s", err, CheckDisk)
		}
	}
	folders, err := d.snapshotFolders()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, name := range folders {
		path := filepath.Join(d.Path(SnapshotDir), name)
		if strings.HasSuffix(name, tempSuffix) || isRemains(path) {
			if err := os.RemoveAll(path); err != nil {
				return DataError(d.Dir, "cannot remove an unfinished snapshot: %w: %s", err, CheckDisk)
			}
		}
	}
	return nil
}

// Path returns the path of a file of the data path, such as IdentityFile.
func (d *DataPath) Path(name string) string { return filepath.Join(d.Dir, name) }

// Close releases the lock, so that another process may open the data path.
func (d *DataPath) Close() { _ = d.lock.Close() }
