package keys

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// Store holds this replica's copy of the cluster's keys, and persists it in the data path. The zero
// Store keeps the keys in memory only. A Store is safe for concurrent use.
type Store struct {
	data    *storage.DataPath
	writing await.Mutex
	current atomic.Pointer[Keys]
	file    atomic.Pointer[Ring]

	// mu guards subscribers.
	mu          sync.Mutex
	subscribers []func()
}

// Open loads the keys from a data path. The data path holds no keys yet if the replica is new, or if
// the data path is older than that file.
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
	if !hasChecksum && !data.Unchanged {
		// The file has no checksum and may not change for years, so rewrite it now to add a
		// checksum. If that fails, the next start tries again.
		_ = s.save(k)
	}
	s.current.Store(&k)
	return s, nil
}

// SetFile sets the operator's gossip keys, which apply until the cluster has gossip keys of its
// own.
func (s *Store) SetFile(r Ring) { s.file.Store(&r) }

// File returns the keys passed to SetFile.
func (s *Store) File() Ring {
	if r := s.file.Load(); r != nil {
		return *r
	}
	return Ring{}
}

// Gossip returns the keys that gossip should use, or an empty ring if gossip is unencrypted. It
// does not block.
func (s *Store) Gossip() Ring {
	if r := s.now().Gossip; len(r.Keys) > 0 {
		return r
	}
	return s.File()
}

// Get returns the keys of the given cluster, or the zero Keys if this replica does not have them.
// It does not block. A joining replica receives a cluster's keys shortly before it becomes a
// member.
func (s *Store) Get(cluster string) Keys {
	if k := s.now(); cluster != "" && k.Cluster == cluster {
		return k
	}
	return Keys{}
}

// Cluster returns the ID of the cluster whose keys are stored, or "". It does not block.
func (s *Store) Cluster() string { return s.now().Cluster }

func (s *Store) now() Keys {
	if k := s.current.Load(); k != nil {
		return *k
	}
	return Keys{}
}

// Update replaces the keys with the result of modify, and blocks until the new keys are durable.
// After an error the keys are unchanged. Calls to the function are serialized. Each call receives
// the stored keys, which may belong to any cluster.
func (s *Store) Update(modify func(Keys) (Keys, error)) error {
	changed, err := s.update(modify)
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

// Subscribe registers a function that Update calls after each change, before Update returns. The
// function must not block.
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
