package fsm

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// currentJournal returns a journal of a registry in the newest format.
func currentJournal(t testing.TB) *journal {
	l := newTape(t)
	l.decide(RaiseFormat(MaxFormat))
	return l.journal("r1")
}

// reload replaces the registry with one that has restored its snapshot.
func (l *tape) reload() {
	l.t.Helper()
	var snapshot bytes.Buffer
	_, _ = l.r.State().WriteTo(&snapshot)
	l.r = New()
	if err := l.r.Restore(&snapshot); err != nil {
		l.t.Fatal(err)
	}
}

func TestPauseLastsUntilItIsEnded(t *testing.T) {
	j := currentJournal(t)
	info := nsqd("::1")
	info.Hostname = strings.Repeat("a b", 100)
	first, second := NewPause("one", "orders", info), NewPause("two", "orders", nsqd("b"))
	first.Partial = true
	j.send(CreateChannel("orders", "audit"), BeginPause(first), BeginPause(second), BeginPause(first))
	first.Index, second.Index = j.index, j.index
	before := j.r.State()

	j.send(DeleteTopic(AllTopics), EndPause("other", "one"))
	j.restart()
	j.reload()
	if got := j.r.Head().Pauses(); !slices.Equal(got, []Pause{first, second}) || !got[0].HasHostname(info.Hostname) {
		t.Errorf("after a deletion and a snapshot: %+v", got)
	}
	j.send(EndPause("orders", "one"))
	if got := j.r.Head().Pauses(); !slices.Equal(got, []Pause{second}) || len(before.Pauses()) != 2 {
		t.Errorf("after the end of the first: %+v, and an earlier state has %+v", got, before.Pauses())
	}
}

// To a release that does not know pauses, the change is a Prune of a channel that does not exist.
func TestPauseChangesNothingElse(t *testing.T) {
	states := make(map[bool]*State)
	for isPause, c := range map[bool]Change{
		true:  BeginPause(NewPause("id", "orders", nsqd("a"))),
		false: PruneChannel("orders", "absent"),
	} {
		j := currentJournal(t)
		j.send(CreateChannel("orders", "audit"))
		if o := j.send(c); len(o.Events)+len(o.Deleted) > 0 {
			t.Errorf("outcome %+v", o)
		}
		states[isPause] = j.r.State()
	}
	with, without := states[true], states[false]
	if key := (WatchKey{Topic: "orders"}); len(with.Pauses()) != 1 || with.Fingerprint() != without.Fingerprint() ||
		with.Counts() != without.Counts() || with.Modified(key) != without.Modified(key) ||
		!bytes.Equal(with.Channels("orders"), without.Channels("orders")) ||
		!slices.Equal(with.History(history.Filter{}), without.History(history.Filter{})) {
		t.Errorf("the pause shows, or is not recorded: %+v", with.Pauses())
	}
}

func TestPausesThatAreNotRecorded(t *testing.T) {
	old := newTape(t).journal("r1")
	old.send(BeginPause(Pause{ID: "id", Topic: "orders"}))
	if got := old.r.Head().Pauses(); got != nil {
		t.Errorf("format 0, whose snapshots could not store it, has %+v", got)
	}
	j := currentJournal(t)
	j.send(Resync("orders"), PruneChannel("orders", "#pause id 1"), PruneChannel("orders", "#pause id 1 2 t"))
	if got := j.r.Head().Pauses(); got != nil {
		t.Errorf("other changes have recorded %+v", got)
	}
	for i := range MaxPauses + 1 {
		j.send(BeginPause(NewPause(strconv.Itoa(i), "orders", nsqd("a"))))
	}
	if got := len(j.r.Head().Pauses()); got != MaxPauses {
		t.Errorf("%d pauses, want %d", got, MaxPauses)
	}
}
