package fsm

import (
	"bytes"
	"errors"
	"testing"
)

// newerEntries returns entries that require format 1. Most of them start with a change from format
// 0.
func newerEntries(h Header) map[string][]byte {
	return map[string][]byte{
		"Detach":         journalEntry(h, CreateTopic("good"), Detach(2)),
		"Detach first":   journalEntry(h, Detach(2), CreateTopic("good")),
		"Detach of none": journalEntry(h, CreateTopic("good"), Detach(99)),
		"ExpireOrphans": EncodeCommands(LoseReplica("a", 1),
			ExpireOrphans(OrphanGroup{Replica: "a", Incarnation: 1})),
		"raised just here": EncodeCommands(RaiseFormat(1), ExpireOrphans(OrphanGroup{Replica: "a", Incarnation: 1})),
	}
}

// A replica rejects a whole entry if the registry has not reached the entry's format. Leaders never
// propose such entries.
func TestEntryAheadOfFormat(t *testing.T) {
	for name, data := range newerEntries(Header{"a", 1, 4}) {
		malformedAt(t, name, 0, data)
	}
	l := newTape(t)
	l.decide(RaiseFormat(1))
	a := l.journal("a")
	a.send(OpenSession(nsqd("h")), Register(2, "t", "c"))
	for name, data := range newerEntries(Header{"a", 1, 4}) {
		if o := l.apply(data); o.Err != nil {
			t.Errorf("%s in format 1: %v", name, o.Err)
		}
	}
}

// The format never decreases, and each increase emits an event.
func TestFormatNeverDecreases(t *testing.T) {
	l := newTape(t)
	zero := l.r.State().Fingerprint()
	wantEvents(t, l.decide(RaiseFormat(0)))
	if s := l.r.State(); s.Format() != 0 || s.Fingerprint() != zero {
		t.Fatalf("format %d, fingerprint %s, was %s", s.Format(), s.Fingerprint(), zero)
	}
	before := l.r.State()
	wantEvents(t, l.decide(RaiseFormat(1)), Event{Kind: FormatRaised, ID: 1})
	one := l.r.State().Fingerprint()
	wantEvents(t, l.decide(RaiseFormat(1), RaiseFormat(0)))
	s := l.r.State()
	if s.Format() != 1 || before.Format() != 0 || s.Fingerprint() != one || one == zero {
		t.Fatalf("format %d, before %d, fingerprints %s %s %s", s.Format(), before.Format(), zero, one, s.Fingerprint())
	}
	if r := restored(t, snapshot(t, s)); r.State().Format() != 1 || r.State().Fingerprint() != one {
		t.Fatalf("restored with format %d", r.State().Format())
	}
}

// After a restore, the registry has the snapshot's format.
func TestRestoreReplacesTheFormat(t *testing.T) {
	snaps := sampleSnapshots(t)
	for name, format := range map[string]uint64{"format 0": 0, "format 1": 1} {
		r := sampleFormat1(t)
		if format == 1 {
			r = sampleRegistry(t)
		}
		if err := r.Restore(bytes.NewReader(snaps[name])); err != nil {
			t.Fatal(err)
		}
		if r.State().Format() != format {
			t.Errorf("%s: restored with format %d", name, r.State().Format())
		}
		o := mustApply(t, r, 100, EncodeCommands(ExpireOrphans(OrphanGroup{Replica: "a", Incarnation: 1})))
		if (o.Err == nil) != (format == 1) {
			t.Errorf("%s: the next entry returned %v", name, o.Err)
		}
	}
}

// Release 0.1.0 can read our snapshots until the format is raised. After that it reports them as
// too new.
func TestVersionOfSnapshots(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	a.identify(nsqd("h"))
	a.restart()
	for format := range uint64(MaxFormat + 1) {
		l.decide(RaiseFormat(format))
		if got := snapshot(t, l.r.State())[len(snapshotMagic)]; got != byte(format+1) {
			t.Fatalf("version %d in format %d", got, l.r.State().Format())
		}
	}
}

func TestEntryFormat(t *testing.T) {
	h := Header{"a", 1, 1}
	for _, s := range sampleChanges() {
		want := uint64(0)
		if s.change.Kind > KindPrune || s.change.By != (Requester{}) {
			want = 1
		}
		if s.change.Kind >= KindDrain {
			want = 2
		}
		data := journalEntry(h, CreateTopic("t"), s.change, CreateTopic("t"))
		if !s.change.Kind.numbered() {
			data = EncodeCommands(LoseReplica("a", 1), s.change, LoseReplica("a", 1))
		}
		if got, err := EntryFormat(data); got != want || err != nil || s.change.format() != want {
			t.Errorf("%s: format %d, %v, of the kind %d; want %d", s.name, got, err, s.change.format(), want)
		}
	}
	good := AppendChange(nil, new(Detach(1)))
	for name, test := range map[string]struct {
		data []byte
		want error
	}{
		"nothing":         {nil, ErrCorrupt},
		"flipped":         {append([]byte{0}, EncodeCommands()[1:]...), ErrCorrupt},
		"of another kind": {EncodeCommands(Detach(1)), errMalformed},
		"left over":       {h.AppendEntry(nil, 0, good), errMalformed},
		"cut short":       {h.AppendEntry(nil, 2, good), errMalformed},
		"too many":        {h.AppendEntry(nil, MaxBatch+1, good), errMalformed},
		"unknown kind":    {journalEntry(h, Detach(1), Change{Kind: lastKind + 1}), ErrTooNew},
		"unknown format":  {EncodeCommands(RaiseFormat(MaxFormat + 1)), ErrTooNew},
	} {
		if format, err := EntryFormat(test.data); !errors.Is(err, test.want) || format > MaxFormat {
			t.Errorf("%s: format %d, %v", name, format, err)
		}
	}
	if format, err := EntryFormat(EncodeCommands()); format != 0 || err != nil {
		t.Errorf("empty: format %d, %v", format, err)
	}
}

// CheckBatch accepts Detach in a journal batch, and rejects ExpireOrphans and RaiseFormat.
func TestCheckBatchKnowsDetach(t *testing.T) {
	h := Header{"a", 3, 7}
	if got, err := CheckBatch(journalEntry(h, Detach(2))); got != h || err != nil {
		t.Errorf("%+v, %v", got, err)
	}
	for _, c := range []Change{ExpireOrphans(OrphanGroup{}), RaiseFormat(1)} {
		if _, err := CheckBatch(journalEntry(h, c)); !errors.Is(err, errMalformed) {
			t.Errorf("kind %d: %v", c.Kind, err)
		}
	}
}

// Detach and CloseSession differ only in the kind byte, so a journal can convert one to the other
// in place.
func TestDetachForClose(t *testing.T) {
	for _, session := range []uint64{0, 2, 300, 1<<64 - 1} {
		closing, detach := AppendChange(nil, new(CloseSession(session))), AppendChange(nil, new(Detach(session)))
		if closing[0] != byte(KindCloseSession) || detach[0] != byte(KindDetach) ||
			!bytes.Equal(closing[1:], detach[1:]) {
			t.Errorf("session %d: %x and %x", session, closing, detach)
		}
	}
}
