package fsm

import (
	"errors"
	"testing"
)

// TestFingerprintAt applies entries at every third index, so that there are indexes without an entry.
func TestFingerprintAt(t *testing.T) {
	r := New()
	empty := r.State().Fingerprint()
	if f, err := r.FingerprintAt(7); err != nil || f != empty {
		t.Fatalf("of an empty registry: %s, %v", f, err)
	}
	want := []Fingerprint{empty}
	apply := func(n int) {
		o := mustApply(t, r, uint64(3*n), journalEntry(Header{"a", uint64(n), 1}, OpenReplica("a")))
		if o.Err != nil {
			t.Fatal(o.Err)
		}
		want = append(want, r.State().Fingerprint())
	}
	check := func(n, oldest int) {
		t.Helper()
		for i := range n + 1 {
			if i%64 > 0 && min(i, max(i-oldest, oldest-i), n-i) > 2 {
				continue // Check only near the boundaries.
			}
			for between := range 3 {
				f, err := r.FingerprintAt(uint64(3*i + between))
				if i < oldest && !errors.Is(err, ErrIndexTooOld) {
					t.Fatalf("%d entries: index %d: %s, %v, want too old", n, 3*i+between, f, err)
				}
				if i >= oldest && (err != nil || f != want[i]) {
					t.Fatalf("%d entries: index %d: %s, %v, want %s", n, 3*i+between, f, err, want[i])
				}
			}
		}
		if f, err := r.FingerprintAt(1 << 63); err != nil || f != want[n] {
			t.Fatalf("beyond the last: %s, %v", f, err)
		}
	}
	for n := 1; n <= 2*fingerprintsKept+5; n++ {
		apply(n)
		switch n { // The ring also holds the empty registry at index 0.
		case 1, 2, fingerprintsKept - 1:
			check(n, 0)
		case fingerprintsKept, fingerprintsKept + 1, fingerprintsKept + 100, 2*fingerprintsKept - 1,
			2 * fingerprintsKept, 2*fingerprintsKept + 5:
			check(n, n-fingerprintsKept+1)
		}
	}
}

// Fingerprints from before a snapshot are unknown after a restore.
func TestFingerprintAtAfterRestore(t *testing.T) {
	source := sampleRegistry(t)
	index := source.State().Index()
	r := restored(t, snapshot(t, source.State()))
	if _, err := r.FingerprintAt(index - 1); !errors.Is(err, ErrIndexTooOld) {
		t.Fatal(err)
	}
	mustApply(t, r, index+5, EncodeCommands())
	for at := index; at < index+9; at++ {
		if f, err := r.FingerprintAt(at); err != nil || f != source.State().Fingerprint() {
			t.Fatalf("index %d: %s, %v", at, f, err)
		}
	}
}

// A replica whose fingerprint differs from the leader's emits Diverged.
func TestCheckpoint(t *testing.T) {
	l := newTape(t)
	a := l.journal("a") // index 1
	right := l.r.State().Fingerprint()
	a.send(CreateTopic("t"))
	wantEvents(t, l.decide(Checkpoint(1, right)))
	wrong := right.plus(Fingerprint{lo: 1})
	wantEvents(t, l.decide(Checkpoint(1, wrong)), Event{Kind: Diverged, ID: 1, Have: right, Want: wrong})
	if before, err := l.r.FingerprintAt(2); err != nil || l.r.State().Fingerprint() != before {
		t.Fatal("a checkpoint changed the content")
	}
	// An evicted fingerprint cannot be compared.
	r := restored(t, snapshot(t, l.r.State()))
	if o := mustApply(t, r, l.index+1, EncodeCommands(Checkpoint(1, wrong))); len(o.Events) > 0 {
		t.Fatalf("events %+v", o.Events)
	}
}
