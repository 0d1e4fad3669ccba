package apply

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

// FSM adapts the registry to raft.BatchingFSM. Raft calls its methods from a single goroutine.
// The callbacks must not block.
type FSM struct {
	Registry *fsm.Registry
	// Progress is the index of the last applied entry, counting configuration changes as applied.
	Progress *await.Progress

	// Observe, which may be nil, is called before each entry is applied.
	Observe func(*raft.Log)
	// Applied is called for each entry, once readers can see its effects.
	Applied func(o *fsm.Outcome, entry []byte)
	// Restored is called after a snapshot has replaced the registry.
	Restored func()
	// OnFailure is called once, when an entry cannot be applied.
	OnFailure func(error)
	// Started is called once, for the first entry or snapshot.
	Started func()
	once    sync.Once

	// stopped is true once OnFailure has been called.
	stopped bool
	// RestoreErr is the result of the last Restore.
	RestoreErr error
}

// Apply implements raft.FSM. It returns nil, or a proposals.RejectedEntry if the registry rejects the
// entry.
func (m *FSM) Apply(entry *raft.Log) any { return m.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch implements raft.BatchingFSM. For each entry, the result holds what Apply would return.
//
// The library passes configuration changes only to a BatchingFSM. Those changes must count as
// applied, because the library takes no snapshot while a configuration change is newer than the
// last applied entry.
func (m *FSM) ApplyBatch(entries []*raft.Log) []any {
	results := make([]any, len(entries))
	for i, entry := range entries {
		if m.stopped {
			break
		}
		if m.Observe != nil {
			m.Observe(entry)
		}
		if entry.Type == raft.LogConfiguration {
			m.advance(entry.Index)
			continue
		}
		outcome, err := m.Registry.ApplyAt(AppendedAt(entry), entry.Index, entry.Data)
		if err != nil {
			// Skipping the entry would make this registry diverge from the other replicas.
			m.stopped = true
			m.OnFailure(fmt.Errorf("apply entry %d: %w", entry.Index, err))
			break
		}
		m.advance(entry.Index)
		if outcome.Err != nil {
			results[i] = proposals.RejectedEntry{Err: outcome.Err}
		}
		m.Applied(outcome, entry.Data)
	}
	return results
}

// advance records that everything up to index is applied.
func (m *FSM) advance(index uint64) {
	m.once.Do(m.Started)
	m.Progress.Set(index)
}

// Snapshot implements raft.FSM. It does not block, because the state is immutable.
func (m *FSM) Snapshot() (raft.FSMSnapshot, error) {
	if m.stopped {
		return nil, errors.New("take snapshot: the registry has stopped")
	}
	return snapshot{m.Registry.State()}, nil
}

// Restore implements raft.FSM.
func (m *FSM) Restore(source io.ReadCloser) error {
	m.RestoreErr = m.Registry.Restore(source)
	if m.RestoreErr != nil {
		return m.RestoreErr
	}
	m.once.Do(m.Started)
	m.Progress.Set(m.Registry.State().Index())
	m.Restored()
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

// AppendedAt returns when the leader wrote an entry.
//
//nolint:forbidigo // The history shows this time to operators.
func AppendedAt(entry *raft.Log) int64 { return entry.AppendedAt.UnixMilli() }
