package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/proposals"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// raftFSM adapts the registry to raft.BatchingFSM. Raft calls its methods from a single goroutine.
// The callbacks must not block.
type raftFSM struct {
	registry *fsm.Registry
	// progress is the index of the last applied entry, counting configuration changes as applied.
	progress *await.Progress

	// observe, which may be nil, is called before each entry is applied.
	observe func(*raft.Log)
	// applied is called for each entry, once readers can see its effects.
	applied func(o *fsm.Outcome, entry []byte)
	// restored is called after a snapshot has replaced the registry.
	restored func()
	// onFailure is called once, when an entry cannot be applied.
	onFailure func(error)
	// started is called once, for the first entry or snapshot.
	started func()
	once    sync.Once

	// stopped is true once onFailure has been called.
	stopped bool
	// err is the result of the last Restore.
	err error
}

func newRaftFSM(registry *fsm.Registry, applied *await.Progress, d *dispatcher, started func()) *raftFSM {
	return &raftFSM{
		registry:  registry,
		progress:  applied,
		started:   started,
		applied:   d.applied,
		restored:  d.restored,
		onFailure: d.fail,
	}
}

// Apply implements raft.FSM. It returns nil, or a proposals.RejectedEntry if the registry rejects the
// entry.
func (m *raftFSM) Apply(entry *raft.Log) any { return m.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch implements raft.BatchingFSM. For each entry, the result holds what Apply would return.
//
// The library passes configuration changes only to a BatchingFSM. Those changes must count as
// applied, because the library takes no snapshot while a configuration change is newer than the
// last applied entry.
func (m *raftFSM) ApplyBatch(entries []*raft.Log) []any {
	results := make([]any, len(entries))
	for i, entry := range entries {
		if m.stopped {
			break
		}
		if m.observe != nil {
			m.observe(entry)
		}
		if entry.Type == raft.LogConfiguration {
			m.advance(entry.Index)
			continue
		}
		outcome, err := m.registry.ApplyAt(appendedAt(entry), entry.Index, entry.Data)
		if err != nil {
			// Skipping the entry would make this registry diverge from the other replicas.
			m.stopped = true
			m.onFailure(fmt.Errorf("apply entry %d: %w", entry.Index, err))
			break
		}
		m.advance(entry.Index)
		if outcome.Err != nil {
			results[i] = proposals.RejectedEntry{Err: outcome.Err}
		}
		m.applied(outcome, entry.Data)
	}
	return results
}

// advance records that everything up to index is applied.
func (m *raftFSM) advance(index uint64) {
	m.once.Do(m.started)
	m.progress.Set(index)
}

// Snapshot implements raft.FSM. It does not block, because the state is immutable.
func (m *raftFSM) Snapshot() (raft.FSMSnapshot, error) {
	if m.stopped {
		return nil, errors.New("take snapshot: the registry has stopped")
	}
	return snapshot{m.registry.State()}, nil
}

// Restore implements raft.FSM.
func (m *raftFSM) Restore(source io.ReadCloser) error {
	m.err = m.registry.Restore(source)
	if m.err != nil {
		return m.err
	}
	m.once.Do(m.started)
	m.progress.Set(m.registry.State().Index())
	m.restored()
	return nil
}

// snapshot implements raft.FSMSnapshot for a state of the registry.
type snapshot struct{ *fsm.State }

// Persist implements raft.FSMSnapshot. It runs concurrently with Apply.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := s.WriteTo(sink); err != nil {
		return errors.Join(fmt.Errorf("write snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}
