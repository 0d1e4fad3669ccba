package sampler

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/console/consoletest"
)

func all(Holding) bool { return true }

func TestSeriesCoverTheLastHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := consoletest.New(t, time.Now())
		var lookups atomic.Uint64
		s := New(c, lookups.Load)
		s.Start()
		defer s.Stop()

		lookups.Add(50)
		c.Connect("a", "t1", "t2", "t3", "t4") // five changes on each of three replicas
		c.Elect("lookup1")
		synctest.Sleep(2 * Interval)
		a := s.Activity()
		if got := fmt.Sprint(a.Lookups, a.Changes, a.Nsqds); got != "[10 0] [3 0] [1 1]" || !a.End.Equal(time.Now()) {
			t.Errorf("the series are %s, and end at %v", got, a.End)
		}
		if len(a.Elections) != 1 || a.Elections[0].Leader != "lookup1" {
			t.Errorf("elections: %v", a.Elections)
		}

		c.Elect("")
		synctest.Sleep(2 * time.Hour)
		a = s.Activity()
		if len(a.Lookups) != 720 || slices.Max(a.Lookups) != 0 {
			t.Errorf("after two hours there are %d points, with the maximum %v", len(a.Lookups), slices.Max(a.Lookups))
		}
		if len(a.Elections) != 1 || a.Elections[0].Leader != "" {
			t.Errorf("elections: %v, want only the loss that still lasts", a.Elections)
		}
	})
}

func TestStopEndsSampling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(consoletest.New(t, time.Now()), func() uint64 { return 0 })
		s.Start()
		s.Start()
		synctest.Sleep(Interval)
		s.Stop()
		s.Start()
		synctest.Sleep(time.Minute)
		if got := len(s.Activity().Lookups); got != 1 {
			t.Errorf("%d points, want 1", got)
		}
	})
}

// replaying is a replica that has not caught up until done is set.
type replaying struct {
	*consoletest.Cluster
	done atomic.Bool
}

func (r *replaying) Applied() *fsm.State {
	if !r.done.Load() {
		return nil
	}
	return r.Cluster.Applied()
}

func TestReplayedLogIsNotActivity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &replaying{Cluster: consoletest.New(t, time.Now())}
		s := New(r, func() uint64 { return 0 })
		s.Start()
		defer s.Stop()
		r.Connect("a", "t")
		r.done.Store(true)
		synctest.Sleep(Interval)
		if a := s.Activity(); a.Changes[0] != 0 || a.Nsqds[0] != 1 {
			t.Errorf("activity: %+v", a)
		}
	})
}

func TestSuspensionKeepsTheTimeAxis(t *testing.T) {
	start := time.Now()
	s := series{end: start}
	s.add(start.Add(3*Interval+time.Second), 30, nil)
	if a := s.activity(); !slices.Equal(a.Lookups, []float64{2, 2, 2}) || a.End != start.Add(3*Interval) {
		t.Errorf("activity: %+v", a)
	}
}

func TestEndedHoldings(t *testing.T) {
	c := consoletest.New(t, time.Now())
	a := c.Connect("a", "shared", "own")
	c.Connect("b", "shared", "doomed")
	s := New(c, nil)
	if got := s.Ended(all); len(got) > 0 {
		t.Errorf("before anything ended: %v", got)
	}
	a.Disconnect()
	c.Request("ops", fsm.DeleteTopic("doomed"))
	var got []string
	for _, h := range s.Ended(all) {
		got = append(got, h.Topic+" "+h.Nsqd.Address)
	}
	if want := []string{"doomed b", "own a", "shared a"}; !slices.Equal(got, want) {
		t.Errorf("ended: %q, want %q", got, want)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	var h holdings
	var s series
	for i := range uint64(2 * maxHoldings) {
		h.add(Holding{Index: i})
	}
	for term := range uint64(2 * maxElections) {
		s.noteLeader("lookup1", term, time.Time{})
	}
	if n := len(h.ended); n > maxHoldings || h.ended[n-1].Index != 2*maxHoldings-1 {
		t.Errorf("%d holdings, of which the last is %v", n, h.ended[n-1])
	}
	if n := len(s.elections); n != maxElections {
		t.Errorf("%d elections", n)
	}
}

// An nsqd may announce an address of 64 KiB, which would let the holdings grow to 2 GiB.
func TestOversizedAddressesAreNotKept(t *testing.T) {
	c := consoletest.New(t, time.Now())
	longest := strings.Repeat("a", 255)
	c.Connect(longest, "doomed")
	c.Connect(strings.Repeat("b", 32<<10), "doomed")
	s := New(c, nil)
	s.Ended(all)
	c.Request("ops", fsm.DeleteTopic("doomed"))
	if got := s.Ended(all); len(got) != 1 || got[0].Nsqd.Address != longest {
		t.Errorf("%d holdings, want only that of the nsqd with the shorter address", len(got))
	}
}
