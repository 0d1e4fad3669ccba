package measure

import (
	"context"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

// Measures holds the metrics that are recorded as events happen. Create it with New. Measures is
// safe for concurrent use, and each wrapper is as safe for concurrent use as the value that it
// wraps.
type Measures struct {
	LeaderChanges prometheus.Counter

	commit, apply, sync, snapshot prometheus.Histogram
	// size and taken hold the size of the newest snapshot and the time at which it was taken.
	size, taken prometheus.Gauge
	installs    prometheus.Counter

	// Commits holds the durations of the latest successful attempts to commit a batch.
	Commits Recent

	replica atomic.Pointer[Replica]
}

// New returns Measures that are not registered yet.
func New() *Measures {
	histogram := func(name, help string) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: metrics.Buckets})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &Measures{
		LeaderChanges: counter("raftlookupd_leader_changes_seen_total",
			"Leader changes that this replica has seen."),
		commit: histogram("raftlookupd_commit_duration_seconds",
			"Time to commit and apply a batch of this replica's changes, including retries."),
		apply: histogram("raftlookupd_apply_duration_seconds",
			"Time to apply a batch of committed entries."),
		sync:     histogram("raftlookupd_log_sync_duration_seconds", "Time to write entries to the log, with fsync."),
		snapshot: histogram("raftlookupd_snapshot_duration_seconds", "Time to write a snapshot."),
		size:     gauge("raftlookupd_snapshot_size_bytes", "Size of the newest snapshot, 0 for none."),
		taken: gauge("raftlookupd_snapshot_last_timestamp_seconds",
			"When the newest snapshot was written, 0 for none."),
		installs: counter("raftlookupd_snapshot_installs_total", "Snapshots that the leader has sent to this replica."),
	}
}

// Register registers the metrics of Raft and gossip.
func (m *Measures) Register(to prometheus.Registerer) {
	to.MustRegister(m.LeaderChanges, m.commit, m.apply, m.sync, m.snapshot, m.size, m.taken, m.installs)
	to.MustRegister(m.readings()...)
}

// Log wraps a log store to measure the duration of its writes.
func (m *Measures) Log(below raft.LogStore) raft.LogStore { return &timedLog{below, m.sync} }

type timedLog struct {
	raft.LogStore
	sync prometheus.Observer
}

// StoreLog implements raft.LogStore.
func (l *timedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *timedLog) StoreLogs(entries []*raft.Log) error {
	began := time.Now()
	err := l.LogStore.StoreLogs(entries)
	l.sync.Observe(time.Since(began).Seconds())
	return err
}

// Proposer wraps a Proposer to measure how long batches take to commit, including retries.
func (m *Measures) Proposer(below journal.Proposer) journal.Proposer {
	return &timedProposer{Proposer: below, commit: m.commit, recent: &m.Commits}
}

type timedProposer struct {
	journal.Proposer
	commit prometheus.Observer
	recent *Recent
	// failing is when the first batch in the current series of failures was sent. Only the
	// goroutine that runs the journal sender's Collect method uses this field.
	failing time.Time
}

// Propose implements journal.Proposer.
func (p *timedProposer) Propose(entry []byte) func(context.Context) error {
	began := time.Now()
	wait := p.Proposer.Propose(entry)
	return func(ctx context.Context) error {
		err := wait(ctx)
		if err == nil {
			p.recent.add(time.Since(began))
			if !p.failing.IsZero() {
				began = p.failing
			}
			p.failing = time.Time{}
			p.commit.Observe(time.Since(began).Seconds())
		} else if p.failing.IsZero() {
			p.failing = began
		}
		return err
	}
}

// FSM wraps a state machine to measure applies and snapshots. newestSnapshot describes the snapshot
// that Raft restores at startup, and is nil if there is none.
func (m *Measures) FSM(below raft.BatchingFSM, newestSnapshot *raft.SnapshotMeta) raft.BatchingFSM {
	f := &timedFSM{BatchingFSM: below, Measures: m, starting: newestSnapshot != nil}
	if newestSnapshot != nil {
		m.size.Set(float64(newestSnapshot.Size))
		m.taken.Set(timeOf(newestSnapshot.ID))
	}
	return f
}

// timeOf returns the Unix time in seconds at which a snapshot was taken. A snapshot's ID ends with
// that time in milliseconds (hashicorp/raft, file_snapshot.go).
func timeOf(id string) float64 {
	ms, _ := strconv.ParseFloat(id[strings.LastIndex(id, "-")+1:], 64)
	return ms / 1000
}

type timedFSM struct {
	raft.BatchingFSM
	*Measures
	// starting is true until Raft has restored its local snapshot.
	starting bool
}

// Apply implements raft.FSM.
func (f *timedFSM) Apply(entry *raft.Log) any { return f.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (f *timedFSM) ApplyBatch(entries []*raft.Log) []any {
	began := time.Now()
	results := f.BatchingFSM.ApplyBatch(entries)
	f.apply.Observe(time.Since(began).Seconds())
	return results
}

// Snapshot implements raft.FSM.
func (f *timedFSM) Snapshot() (raft.FSMSnapshot, error) {
	s, err := f.BatchingFSM.Snapshot()
	if err != nil {
		return nil, err
	}
	return &timedSnapshot{s, f.Measures}, nil
}

// Restore implements raft.FSM.
func (f *timedFSM) Restore(source io.ReadCloser) error {
	in := &countingReader{ReadCloser: source}
	err := f.BatchingFSM.Restore(in)
	if err == nil && !f.starting {
		f.installs.Inc()
		f.wrote(in.bytes)
	}
	f.starting = false
	return err
}

// wrote records the size and time of a new snapshot.
func (m *Measures) wrote(bytes int64) {
	m.size.Set(float64(bytes))
	m.taken.SetToCurrentTime()
}

type timedSnapshot struct {
	raft.FSMSnapshot
	measures *Measures
}

// Persist implements raft.FSMSnapshot.
func (s *timedSnapshot) Persist(sink raft.SnapshotSink) error {
	began, out := time.Now(), &countingSink{SnapshotSink: sink}
	err := s.FSMSnapshot.Persist(out)
	if err == nil {
		s.measures.snapshot.Observe(time.Since(began).Seconds())
		s.measures.wrote(out.bytes)
	}
	return err
}

type countingSink struct {
	raft.SnapshotSink
	bytes int64
}

// Write implements io.Writer.
func (s *countingSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	s.bytes += int64(n)
	return n, err
}

type countingReader struct {
	io.ReadCloser
	bytes int64
}

// Read implements io.Reader.
func (r *countingReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	r.bytes += int64(n)
	return n, err
}
