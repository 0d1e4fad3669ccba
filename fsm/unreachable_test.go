package fsm

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

func TestUnreachableNsqdLeavesOnlyThePublishers(t *testing.T) {
	// plain gets the same changes without the reports, which is how earlier releases read them.
	l, plain := newTape(t), newTape(t)
	for tape, since := range map[*tape]int64{l: 1000, plain: 0} {
		tape.decide(RaiseFormat(2))
		a, b := tape.journal("a"), tape.journal("b")
		a.identify(nsqd("alive"))
		first, second := a.identify(nsqd("dead")), b.identify(nsqd("dead"))
		a.send(Register(first, "t", ""), SetActive(first, true).UnreachableSince(2*since))
		wantPublishers(t, tape.r, "", "alive dead")
		b.send(SetActive(second, true).UnreachableSince(since))
	}
	s := l.r.State()
	if s.Fingerprint() != plain.r.State().Fingerprint() {
		t.Error("a report changed the fingerprint")
	}
	if modified := s.Modified(WatchKey{Nodes: true}); modified != s.Index() {
		t.Errorf("the publishers were modified at %d, want %d", modified, s.Index())
	}
	for _, r := range []*Registry{l.r, s.Fork(), restored(t, snapshot(t, s))} {
		wantPublishers(t, r, "", "alive")
		wantProducers(t, r, "t", "dead")
		if row, _ := r.State().Producer(nsqd("dead").Producer()); row.UnreachableSince != 2000 {
			t.Errorf("unreachable since %d", row.UnreachableSince)
		}
	}
}

func TestExpiryKeepsTheLastSignOfLife(t *testing.T) {
	l := newTape(t)
	l.decide(RaiseFormat(2))
	a := l.journal("a")
	session := a.identify(nsqd("h"))
	a.send(SetActive(session, true).UnreachableSince(1000), Detach(session))
	s := l.r.State()
	if _, err := l.r.ApplyAt(211_000, s.Index()+1, EncodeCommands(ExpireOrphans(s.Orphans()[0]))); err != nil {
		t.Fatal(err)
	}
	for _, r := range []*Registry{l.r, restored(t, snapshot(t, l.r.State()))} {
		left := r.State().History(history.Filter{Kind: history.NsqdExpired})
		if len(left) != 1 || !left[0].LastSignOfLife().Equal(history.At(1000)) {
			t.Errorf("history: %+v", left)
		}
	}
}
