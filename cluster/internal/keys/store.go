package keys

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// Store keeps the keys of this replica's cluster in its data path, or only in memory if it is a
// new(Store). Its methods may be called from any goroutine.
type Store struct {
	data    *storage.DataPath
	writing await.Mutex
	current atomic.Pointer[Keys]
	file    atomic.Pointer[Ring]

	mu          sync.Mutex
	subscribers []func()

	// Changed is called after each change. It must not block, and may be nil.
	Changed func()

	// Differ says that the replica of the cluster that was called last has other keys than this one.
	Differ atomic.Bool
}

// Open reads the keys of a data path. There are none yet in that of a new replica, or of one that was upgraded.
func Open(data *storage.DataPath) (*Store, error) {
	s := &Store{data: data}
	var k Keys
	hasChecksum, err := data.ReadJSON(storage.KeysFile, &k)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	if !hasChecksum {
		// The keys may not change for years, so the checksum is added now, or else at the next start.
		_ = s.save(k)
	}
	s.current.Store(&k)
	return s, nil
}

// SetFile sets the keys of gossip that the operator has given. They count until the cluster has some of its own.
func (s *Store) SetFile(r Ring) { s.file.Store(&r) }

// File returns the ring of SetFile.
func (s *Store) File() Ring {
	if r := s.file.Load(); r != nil {
		return *r
	}
	return Ring{}
}

// Gossip returns the keys that gossip uses now, none if it is plain. It does not block.
func (s *Store) Gossip() Ring {
	if r := s.now().Gossip; len(r.Keys) > 0 {
		return r
	}
	return s.File()
}

// Get returns the keys of a cluster, or none if this replica does not have them. It does not block.
// A new replica has the keys of the cluster that takes it in shortly before it is part of that.
func (s *Store) Get(cluster string) Keys {
	if k := s.now(); cluster != "" && k.Cluster == cluster {
		return k
	}
	return Keys{}
}

func (s *Store) now() Keys {
	if k := s.current.Load(); k != nil {
		return *k
	}
	return Keys{}
}

// Update replaces the keys by the result of change, in the data path first. It blocks until the disk has them. After an
// error nothing has changed. change gets the present keys, of whatever cluster, and one change runs at a time.
func (s *Store) Update(change func(Keys) (Keys, error)) error {
	changed, err := s.update(change)
	if changed && s.Changed != nil {
		s.Changed()
	}
	if changed {
		s.mu.Lock()
		subscribers := s.subscribers
		s.mu.Unlock()
		for _, notify := range subscribers {
			notify()
		}
	}
	return err
}

// Subscribe makes Update call notify after each change, before it returns. notify must not block.
func (s *Store) Subscribe(notify func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subscribers = append(s.subscribers, notify)
}

func (s *Store) update(change func(Keys) (Keys, error)) (changed bool, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	before := s.now()
	after, err := change(before)
	if err != nil || after.Equal(before) {
		return false, err
	}
	if err := s.save(after); err != nil {
		return false, err
	}
	s.current.Store(&after)
	return true, nil
}

func (s *Store) save(k Keys) error {
	if s.data == nil {
		return nil
	}
	return s.data.WriteJSON(storage.KeysFile, k)
}
