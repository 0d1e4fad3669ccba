package fsm

import (
	"github.com/tidwall/btree"
	"github.com/zeebo/xxh3"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// deletedNamesKept is the number of deleted channels that the registry is sure to remember. It remembers at most twice
// as many.
const deletedNamesKept = 1 << 15

// deletedNames holds the hashes of the durable channels that clients have deleted, and have not declared since. When
// recent is full, it replaces older.
type deletedNames struct {
	recent, older *btree.Set[uint64]
	// lastSerial is the registry's serial at the last deletion. A session with a higher one has opened since.
	lastSerial uint64
	// returned holds only channels that the registry has. See returned.go.
	returned *btree.BTreeG[returnedChannel]
}

func newDeletedNames() deletedNames {
	return deletedNames{recent: new(btree.Set[uint64]), older: new(btree.Set[uint64]), returned: newReturnedChannels()}
}

func hashOfName(n Name) uint64 { return xxh3.HashStringSeed(n.Channel, xxh3.HashString(n.Topic)) }

func (d deletedNames) has(n Name) bool {
	hash := hashOfName(n)
	return d.recent.Contains(hash) || d.older.Contains(hash)
}

func (d *deletedNames) add(n Name) {
	if d.recent.Insert(hashOfName(n)); d.recent.Len() >= deletedNamesKept {
		d.recent, d.older = new(btree.Set[uint64]), d.recent
	}
}

func (d deletedNames) remove(n Name) {
	d.returned.Delete(returnedChannel{Name: n})
	if hash := hashOfName(n); d.has(n) {
		d.recent.Delete(hash)
		d.older.Delete(hash)
	}
}

// copy returns an independent copy. It writes to the headers of the trees, so only their owner may call it.
func (d deletedNames) copy() deletedNames {
	return deletedNames{d.recent.Copy(), d.older.Copy(), d.lastSerial, d.returned.Copy()}
}

// fork is like copy for the names of a State, which other readers use.
func (d deletedNames) fork() deletedNames {
	return deletedNames{new(*d.recent), new(*d.older), d.lastSerial, new(*d.returned)}.copy()
}

// recallDeletions fills the deleted names from the history of a snapshot that does not store them. Otherwise an old
// list or backup would declare, after an upgrade, what was deleted before it.
func (r *Registry) recallDeletions(records []history.Record) {
	for i := range records {
		record := &records[i]
		if !record.Deletion() || record.Expired() {
			continue
		}
		for _, n := range durable(append(RemovedBy(record), RemovedName{Name: Name{record.Topic, record.Channel}})) {
			if n.Channel != "" {
				r.deletedNames.add(n.Name)
			}
		}
	}
}

// WasDeleted reports whether a client has deleted a durable channel, by itself or with its topic, and nobody has
// declared it since. An nsqd or a copy may have created it again.
func (s *State) WasDeleted(name Name) bool { return s.deletedNames.has(name) }
