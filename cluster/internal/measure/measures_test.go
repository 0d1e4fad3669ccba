package measure

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// written returns the exported form of a metric.
func written(t *testing.T, m prometheus.Metric) *dto.Metric {
	t.Helper()
	var out dto.Metric
	if err := m.Write(&out); err != nil {
		t.Fatal(err)
	}
	return &out
}

type proposer struct {
	outcomes []error
	wait     func()
}

func (*proposer) Changed() <-chan struct{} { return nil }

func (p *proposer) Propose([]byte) func(context.Context) error {
	return func(context.Context) error {
		p.wait()
		err := p.outcomes[0]
		p.outcomes = p.outcomes[1:]
		return err
	}
}

// A cluster without a leader must show as one slow commit, not as many quick failures.
func TestCommitCountsFromTheFirstAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, failure := New(), errors.New("no leader")
		p := m.Proposer(&proposer{[]error{nil, failure, failure, nil, nil}, func() { time.Sleep(time.Second) }})
		for range 5 {
			_ = p.Propose(nil)(t.Context())
		}
		if h := written(t, m.commit).GetHistogram(); h.GetSampleCount() != 3 || h.GetSampleSum() != 1+3+1 {
			t.Errorf("%d commits in %v s, want 3 in 5 s", h.GetSampleCount(), h.GetSampleSum())
		}
	})
}

// machine is a state machine whose snapshot is five bytes long.
type machine struct{ raft.BatchingFSM }

func (machine) ApplyBatch(entries []*raft.Log) []any { return make([]any, len(entries)) }
func (machine) Snapshot() (raft.FSMSnapshot, error)  { return machine{}, nil }
func (machine) Restore(in io.ReadCloser) error       { _, err := io.ReadAll(in); return err }
func (machine) Release()                             {}
func (machine) Persist(sink raft.SnapshotSink) error {
	_, err := sink.Write([]byte("12345"))
	return err
}

type sink struct {
	raft.SnapshotSink
	bytes.Buffer
}

func (s *sink) Write(p []byte) (int, error) { return s.Buffer.Write(p) }

func TestSnapshots(t *testing.T) {
	m := New()
	f := m.FSM(machine{}, &raft.SnapshotMeta{ID: "2-17-1700000000500", Size: 3})
	expect := func(when string, size, installs float64) {
		t.Helper()
		if s, n := written(t, m.size).GetGauge().GetValue(),
			written(t, m.installs).GetCounter().GetValue(); s != size || n != installs {
			t.Errorf("%s: %v bytes, %v installed; want %v, %v", when, s, n, size, installs)
		}
	}
	restore := func(text string) {
		t.Helper()
		if err := f.Restore(io.NopCloser(bytes.NewBufferString(text))); err != nil {
			t.Fatal(err)
		}
	}
	restore("123")
	expect("after the start", 3, 0)
	if at := written(t, m.taken).GetGauge().GetValue(); at != 1700000000.5 {
		t.Errorf("taken at %v", at)
	}
	s, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Persist(&sink{}); err != nil {
		t.Fatal(err)
	}
	expect("after a snapshot", 5, 0)
	restore("1234567")
	expect("after one of the leader", 7, 1)
	if n := written(t, m.snapshot).GetHistogram().GetSampleCount(); n != 1 {
		t.Errorf("%d written", n)
	}
	if f.Apply(&raft.Log{}); written(t, m.apply).GetHistogram().GetSampleCount() != 1 {
		t.Error("applied entries are not measured")
	}
}
