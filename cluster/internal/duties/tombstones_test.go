package duties

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
)

func nsqd(n int) fsm.ProducerInfo {
	return fsm.ProducerInfo{
		RemoteAddress:    "10.0.0.1:50000",
		Hostname:         "h",
		BroadcastAddress: fmt.Sprintf("nsqd-%d", n),
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}
}

func tombstoneSet(id uint64) fsm.Event {
	return fsm.Event{Kind: fsm.TombstoneSet, ID: id, Topic: fmt.Sprintf("t%d", id), Producer: nsqd(1).Producer()}
}

func tombstoneGone(e fsm.Event) fsm.Event {
	e.Kind = fsm.TombstoneGone
	return e
}

func clearing(e fsm.Event) fsm.Change { return fsm.ClearTombstone(e.Topic, e.Producer, e.ID) }

func TestTombstonesDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const life = 10 * time.Second
		ts, start := newTombstones(), time.Now()
		if changes, next := ts.due(start, life); len(changes) != 0 || !next.IsZero() {
			t.Errorf("no tombstone: %v, %v", changes, next)
		}
		ts.Observe(tombstoneSet(1))
		time.Sleep(4 * time.Second)
		ts.Observe(tombstoneSet(2))
		ts.Observe(tombstoneSet(3))
		ts.Observe(tombstoneGone(tombstoneSet(3)))
		for after, want := range map[time.Duration]struct {
			changes []fsm.Change
			next    time.Duration
		}{
			5 * time.Second:                 {nil, life},
			life - 1:                        {nil, life},
			life:                            {[]fsm.Change{clearing(tombstoneSet(1))}, life + retryCommand},
			14*time.Second - 1:              {[]fsm.Change{clearing(tombstoneSet(1))}, 14 * time.Second},
			14*time.Second - retryCommand*2: {[]fsm.Change{clearing(tombstoneSet(1))}, 14*time.Second - retryCommand},
		} {
			changes, next := ts.due(start.Add(after), life)
			for n := 0; n < 20 && next.Equal(start.Add(want.next)); n++ { // Repeat, because map order is random.
				changes, next = ts.due(start.Add(after), life)
			}
			if fmt.Sprint(changes) != fmt.Sprint(want.changes) || !next.Equal(start.Add(want.next)) {
				t.Errorf("after %s: %v, next after %s; want %v, %s",
					after, changes, next.Sub(start), want.changes, want.next)
			}
		}
		if got := ts.Seen(2); !got.Equal(start.Add(4 * time.Second)) {
			t.Errorf("seen %v", got)
		}
		if got := ts.Seen(3); !got.IsZero() {
			t.Errorf("a tombstone that is gone was seen %v", got)
		}
	})
}

// Each tombstone is cleared within 25 ms of its expiry, however many expire together.
func TestTombstonesEndInTime(t *testing.T) {
	for _, many := range []uint64{1, 10, journal.MaxBatchChanges, 10 * journal.MaxBatchChanges} {
		t.Run(fmt.Sprint(many), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const life = 45 * time.Second
				ts := newTombstones()
				ctx, stop := context.WithCancel(context.Background())
				ended := make(chan struct{})
				due := make(map[uint64]time.Time)
				go func() {
					defer close(ended)
					ts.clear(ctx, life, func(changes ...fsm.Change) bool {
						for _, c := range changes {
							if late := time.Since(due[c.ID]); late < 0 || late > 25*time.Millisecond {
								t.Errorf("tombstone %d was cleared %s late", c.ID, late)
							}
							delete(due, c.ID)
							ts.Observe(fsm.Event{Kind: fsm.TombstoneGone, ID: c.ID})
						}
						return true
					})
				}()
				for id := range many {
					due[id+1] = time.Now().Add(life)
					ts.Observe(tombstoneSet(id + 1))
				}
				time.Sleep(time.Second)
				due[many+1] = time.Now().Add(life)
				ts.Observe(tombstoneSet(many + 1))
				time.Sleep(2 * life)
				stop()
				<-ended
				if len(due) > 0 {
					t.Errorf("%d tombstones are left", len(due))
				}
			})
		})
	}
}

// Failed commands are retried after a pause, and tombstones that expired meanwhile are cleared
// afterwards.
func TestTombstonesWhileCommandsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTombstones()
		var works atomic.Bool
		var asked, ended atomic.Int32
		ctx, stop := context.WithCancel(context.Background())
		done := make(chan struct{})
		go func() {
			defer close(done)
			ts.clear(ctx, time.Second, func(changes ...fsm.Change) bool {
				asked.Add(1)
				if !works.Load() {
					return false
				}
				ended.Add(int32(len(changes)))
				for _, c := range changes {
					ts.Observe(fsm.Event{Kind: fsm.TombstoneGone, ID: c.ID})
				}
				return true
			})
		}()
		for id := range uint64(3 * journal.MaxBatchChanges) {
			ts.Observe(tombstoneSet(id + 1))
		}
		time.Sleep(11 * time.Second)
		if n, limit := int(asked.Load()), int(10*time.Second/retryCommand)+2; n == 0 || n > limit {
			t.Errorf("proposed %d times in 10 s, want at most %d", n, limit)
		}
		works.Store(true)
		time.Sleep(2 * retryCommand)
		if n := ended.Load(); n != 3*journal.MaxBatchChanges {
			t.Errorf("cleared %d tombstones, want %d", n, 3*journal.MaxBatchChanges)
		}
		stop()
		<-done
	})
}

// After a snapshot is restored, known tombstones keep their age and new ones start at zero.
func TestTombstonesRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := fsm.New()
		h := fsm.Header{Replica: "id", Incarnation: 1, First: 1}
		var changes []byte
		for _, c := range []fsm.Change{fsm.OpenReplica("r1"), fsm.OpenSession(nsqd(1)), fsm.Register(2, "a", ""),
			fsm.Register(2, "b", ""), fsm.Tombstone("a", "nsqd-1:4151"), fsm.Tombstone("b", "nsqd-1:4151")} {
			changes = fsm.AppendChange(changes, &c)
		}
		o, err := registry.Apply(1, h.AppendEntry(nil, 6, changes))
		if err != nil || o.Err != nil {
			t.Fatal(err, o.Err)
		}
		var events []fsm.Event
		registry.State().Tombstones(func(e fsm.Event) bool { events = append(events, e); return true })
		if len(events) != 2 {
			t.Fatalf("%d tombstones", len(events))
		}
		ts := newTombstones()
		ts.Observe(events[0])
		ts.Observe(tombstoneSet(99))
		start := time.Now()
		time.Sleep(time.Second)
		ts.Restore(registry.State())
		if got := ts.Seen(events[0].ID); !got.Equal(start) {
			t.Errorf("the known tombstone's time is off by %s", got.Sub(start))
		}
		if got := ts.Seen(events[1].ID); !got.Equal(start.Add(time.Second)) {
			t.Errorf("the new tombstone was seen %s after the start, want 1s", got.Sub(start))
		}
		if got := ts.Seen(99); !got.IsZero() {
			t.Error("a tombstone that is not in the snapshot was kept")
		}
	})
}
