package journal

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A waiter is released when its number comes within MaxUnapplied of the last applied change,
// regardless of the order in which waiters arrived.
func TestAckWindow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		j := New("id", 1)
		const changes, most = 100, MaxUnapplied + 100
		for n := range changes {
			if _, err := j.Append(topicChange(n), nil); err != nil {
				t.Fatal(err)
			}
		}
		rooms := make(map[uint64]<-chan struct{})
		for _, n := range rapid.SliceOfN(rapid.Uint64Range(MaxUnapplied-10, most), 1, 50).Draw(t, "numbers") {
			rooms[n] = j.Ackable(n)
		}
		applied := rapid.SliceOfN(rapid.Uint64Range(0, changes), 1, 10).Draw(t, "applied")
		slices.Sort(applied)
		for _, last := range append([]uint64{0}, applied...) {
			j.Observe(last, ok)
			for n, room := range rooms {
				if admitted, want := room == nil || isClosed(room), n <= last+MaxUnapplied; admitted != want {
					t.Fatalf("waiter %d released: %v, with %d applied", n, admitted, last)
				}
			}
		}
	})
}
