package apply

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/proposals"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// fsmCalls counts the calls that a FSM makes.
type fsmCalls struct {
	FSM
	told, restores, begins int
	failures               []error
}

func newFSMCalls() *fsmCalls {
	l := &fsmCalls{}
	l.Registry = fsm.New()
	l.Progress = new(await.Progress)
	l.FSM.Applied = func(*fsm.Outcome, []byte) { l.told++ }
	l.FSM.Restored = func() { l.restores++ }
	l.FSM.OnFailure = func(err error) { l.failures = append(l.failures, err) }
	l.FSM.Started = func() { l.begins++ }
	return l
}

func journalEntry(incarnation, first uint64, changes ...fsm.Change) []byte {
	var encoded []byte
	for _, c := range changes {
		encoded = fsm.AppendChange(encoded, &c)
	}
	h := fsm.Header{Replica: "id", Incarnation: incarnation, First: first}
	return h.AppendEntry(nil, len(changes), encoded)
}

func TestFSMReturnsRejections(t *testing.T) {
	l := newFSMCalls()
	if got := l.Apply(&raft.Log{Index: 2, Data: journalEntry(3, 1, fsm.OpenReplica("r1"))}); got != nil {
		t.Errorf("answered %v", got)
	}
	got := l.Apply(&raft.Log{Index: 3, Data: journalEntry(3, 5, topicChange(1))})
	var gap *fsm.GapError
	if rejected, ok := got.(proposals.RejectedEntry); !ok || !errors.As(rejected.Err, &gap) || gap.Expected != 2 {
		t.Errorf("answered %v, want a gap", got)
	}
	if l.told != 2 || l.Progress.Load() != 3 || l.begins != 1 || len(l.failures) != 0 {
		t.Errorf("told %d times, index %d, begun %d times, failures %v",
			l.told, l.Progress.Load(), l.begins, l.failures)
	}
}

// The FSM stops at an invalid entry, because applying later entries would make its state diverge
// from the other replicas.
func TestFSMStopsAtAnInvalidEntry(t *testing.T) {
	for name, data := range map[string][]byte{
		"newer change": fsm.EncodeCommands(fsm.Change{Kind: 99}),
		"corrupt":      []byte("corrupt"),
	} {
		t.Run(name, func(t *testing.T) {
			l := newFSMCalls()
			l.Apply(&raft.Log{Index: 2, Data: journalEntry(1, 1, fsm.OpenReplica("r1"))})
			before := l.Registry.State()
			l.Apply(&raft.Log{Index: 3, Data: data})
			l.Apply(&raft.Log{Index: 4, Data: journalEntry(1, 2, topicChange(1))})
			l.Apply(&raft.Log{Index: 5, Data: data})
			l.Apply(&raft.Log{Index: 6, Type: raft.LogConfiguration})
			if len(l.failures) != 1 || !strings.Contains(l.failures[0].Error(), "entry 3") {
				t.Errorf("failures %v, want one, at entry 3", l.failures)
			}
			if l.Registry.State() != before || l.told != 1 || l.Progress.Load() != 2 {
				t.Errorf("it went on to index %d", l.Progress.Load())
			}
			if _, err := l.Snapshot(); err == nil {
				t.Error("it makes snapshots of it")
			}
		})
	}
}

func TestFSMCountsConfigurationEntries(t *testing.T) {
	l := newFSMCalls()
	l.Apply(&raft.Log{Index: 1, Type: raft.LogConfiguration})
	if l.Progress.Load() != 1 || l.begins != 1 || l.told != 0 {
		t.Errorf("index %d, begun %d times, told %d times", l.Progress.Load(), l.begins, l.told)
	}
}

// A batch has the same results as its entries one by one. After an entry that cannot be applied, the rest is ignored.
func TestFSMBatch(t *testing.T) {
	entries := []*raft.Log{
		{Index: 2, Data: journalEntry(1, 1, fsm.OpenReplica("r1"))},
		{Index: 3, Type: raft.LogConfiguration},
		{Index: 4, Data: journalEntry(1, 9, topicChange(9))},
	}
	for n := range 32 {
		entries = append(entries, &raft.Log{Index: uint64(5 + n), Data: journalEntry(1, uint64(2+n), topicChange(n))})
	}
	whole, single := newFSMCalls(), newFSMCalls()
	responses := whole.ApplyBatch(entries)
	for i, e := range entries {
		got, _ := responses[i].(proposals.RejectedEntry)
		want, rejected := single.Apply(e).(proposals.RejectedEntry)
		if rejected != (i == 2) || fmt.Sprint(got.Err) != fmt.Sprint(want.Err) {
			t.Errorf("entry %d: answered %v in a batch, %v by itself", e.Index, got.Err, want.Err)
		}
	}
	last := entries[len(entries)-1].Index
	if whole.Registry.State().Fingerprint() != single.Registry.State().Fingerprint() ||
		whole.Registry.State().Index() != last ||
		whole.Progress.Load() != last || whole.told != single.told || whole.begins != 1 {
		t.Errorf("at %d, told %d times, begun %d times", whole.Progress.Load(), whole.told, whole.begins)
	}
	responses = whole.ApplyBatch([]*raft.Log{
		{Index: last + 1, Data: journalEntry(2, 1, fsm.OpenReplica("r1"))},
		{Index: last + 2, Data: []byte("corrupt")},
		{Index: last + 3, Data: journalEntry(2, 2, topicChange(99))},
	})
	if len(responses) != 3 || len(whole.failures) != 1 || whole.Progress.Load() != last+1 ||
		whole.Registry.State().Index() != last+1 {
		t.Errorf("%d answers, failures %v, at %d", len(responses), whole.failures, whole.Progress.Load())
	}
}

func TestFSMRestore(t *testing.T) {
	from := newFSMCalls()
	from.Apply(&raft.Log{Index: 7, Data: journalEntry(1, 1, fsm.OpenReplica("r1"), topicChange(1))})
	view, err := from.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	from.Apply(&raft.Log{Index: 8, Data: journalEntry(1, 3, topicChange(2))})
	sink := &memorySink{}
	if err := view.Persist(sink); err != nil || !sink.closed {
		t.Fatalf("closed %v, error %v", sink.closed, err)
	}
	to := newFSMCalls()
	if err := to.Restore(io.NopCloser(bytes.NewReader(sink.Bytes()))); err != nil {
		t.Fatal(err)
	}
	if to.Progress.Load() != 7 || to.restores != 1 || to.begins != 1 ||
		string(to.Registry.State().Topics()) != `{"topics":["t1"]}` {
		t.Errorf("index %d, %d restores, topics %s", to.Progress.Load(), to.restores, to.Registry.State().Topics())
	}
	err = to.Restore(io.NopCloser(bytes.NewReader(sink.Bytes()[:sink.Len()-1])))
	if err == nil || !errors.Is(to.RestoreErr, err) || to.restores != 1 || to.Progress.Load() != 7 {
		t.Errorf("a snapshot that is cut short: error %v, %d restores", err, to.restores)
	}
}

func TestFailedSnapshotIsCanceled(t *testing.T) {
	full := errors.New("no space left on device")
	sink := &memorySink{fails: full}
	if err := (snapshot{fsm.New().State()}).Persist(sink); !errors.Is(err, full) {
		t.Errorf("error %v", err)
	}
	if !sink.canceled || sink.closed {
		t.Errorf("canceled %v, closed %v", sink.canceled, sink.closed)
	}
}

type memorySink struct {
	bytes.Buffer
	fails            error
	closed, canceled bool
}

func (s *memorySink) Write(b []byte) (int, error) {
	if s.fails != nil {
		return 0, s.fails
	}
	return s.Buffer.Write(b)
}
func (s *memorySink) ID() string    { return "memory" }
func (s *memorySink) Close() error  { s.closed = true; return nil }
func (s *memorySink) Cancel() error { s.canceled = true; return nil }

func topicChange(n int) fsm.Change { return fsm.CreateTopic(fmt.Sprintf("t%d", n)) }
