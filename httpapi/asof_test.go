package httpapi

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// agingFresh is 99 hours behind at the first call of FreshAsOf, and one hour less at each later
// call. It records each call of FreshAsOf (F), each state read (R) and each linearizable read (C).
type agingFresh struct {
	*fakeReplica
	mu      sync.Mutex
	calls   string
	lost    bool         // puts the replica 100 hours behind again
	confirm func() error // called by ReadFresh; may be nil
	read    func(n int)  // called after the nth state read; may be nil
}

func (f *agingFresh) FreshAsOf() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls += "F"
	hours := 100 - strings.Count(f.calls, "F")
	if f.lost {
		hours = 100
	}
	return time.Now().Add(-time.Duration(hours) * time.Hour)
}

func (f *agingFresh) ReadFresh(ctx context.Context, level consistency.Level, topic string) (*fsm.State, error) {
	if level == consistency.Linearizable {
		f.mu.Lock()
		f.calls += "C"
		f.mu.Unlock()
		if f.confirm != nil {
			if err := f.confirm(); err != nil {
				return nil, err
			}
		}
		return f.fakeReplica.ReadFresh(ctx, level, "")
	}
	state, err := f.fakeReplica.ReadFresh(ctx, level, "")
	f.mu.Lock()
	f.calls += "R"
	n := strings.Count(f.calls, "R")
	f.mu.Unlock()
	if f.read != nil {
		f.read(n)
	}
	return state, err
}

func (f *agingFresh) lose() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lost = true
}

func newAging(t *testing.T) *agingFresh {
	f := &agingFresh{fakeReplica: newFakeReplica(t)}
	f.apply(t, fsm.CreateChannel("t", "c")) // index 2
	return f
}

// The age of a response is the last value that FreshAsOf returned before the state was read.
func TestAgeIsSampledBeforeEachState(t *testing.T) {
	for name, c := range map[string]struct {
		target      string
		unconfirmed bool
		change      bool
	}{
		"at once":                         {"/topics", false, false},
		"not confirmed":                   {"/channels?topic=t", true, false},
		"after a wait":                    {"/topics?index=2&wait=1ms", false, false},
		"after a change":                  {"/topics?index=2&wait=10m", false, true},
		"not confirmed after a wait":      {"/channels?topic=t&index=2&wait=1ms", true, false},
		"not confirmed after a change":    {"/channels?topic=t&index=2&wait=10m", true, true},
		"stale is allowed after a change": {"/topics?index=2&wait=10m&max_stale=100h", false, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAging(t)
			if c.unconfirmed {
				f.confirm = func() error { return api.ErrNotConfirmed }
			}
			s := start(t, Config{Replica: f})
			responses := later(t, s, c.target)
			if c.change {
				waits(t, f.fakeReplica, responses, 1)
				f.apply(t, fsm.CreateChannel("u", "c"))
				f.apply(t, fsm.CreateChannel("t", "d"))
			}
			g := receive(t, responses, c.target)
			f.mu.Lock()
			defer f.mu.Unlock()
			if strings.Contains(f.calls, "RR") || strings.Contains(f.calls, "CR") || !strings.HasSuffix(f.calls, "FR") {
				t.Errorf("calls were made in the order %s", f.calls)
			}
			const hour = 3600000
			hours := uint64(100 - strings.Count(f.calls, "F"))
			if age := number(t, g.header.Get(headerContact)); g.code != 200 || age/hour != hours {
				t.Errorf("%d, age %d ms, want %d h", g.code, age, hours)
			}
		})
	}
}

// A long poll fails immediately if the replica is stale, and later if it becomes stale.
func TestStaleReadThatWaits(t *testing.T) {
	f := newAging(t)
	s := start(t, Config{Replica: f})
	stale := `{"message":"STALE"}`
	receive(t, later(t, s, "/topics?index=2&wait=10m&max_stale=1h"), "the response").expect(t,
		"from the beginning", 503, stale)
	responses := later(t, s, "/topics?index=2&wait=10m&max_stale=99h59m")
	waits(t, f.fakeReplica, responses, 1)
	f.lose()
	f.apply(t, fsm.CreateTopic("u"))
	receive(t, responses, "the response").expect(t, "since", 503, stale)
}

// A long poll of /channels that could not be confirmed at first tries again after its wait.
func TestReadIsConfirmedAfterItsWait(t *testing.T) {
	f := newAging(t)
	var mu sync.Mutex
	err := error(api.ErrNotConfirmed)
	f.confirm = func() error {
		mu.Lock()
		defer mu.Unlock()
		return err
	}
	s := start(t, Config{Replica: f})
	responses := later(t, s, "/channels?topic=t&index=2&wait=10m")
	waits(t, f.fakeReplica, responses, 1)
	mu.Lock()
	err = nil
	mu.Unlock()
	f.apply(t, fsm.CreateChannel("t", "d"))
	g := receive(t, responses, "the response")
	if g.code != 200 || g.header.Get(headerConsistency) != "linearizable" || g.header.Get(headerUnconfirmed) != "" {
		t.Errorf("%d %v", g.code, g.header)
	}
}

// A long poll does not miss a change that lands between its check and its wait.
func TestNoChangeIsLostBetweenCheckAndWait(t *testing.T) {
	f := newAging(t)
	f.read = func(n int) {
		if n == 1 {
			f.apply(t, fsm.CreateTopic("u"))
		}
	}
	s := start(t, Config{Replica: f})
	receive(t, later(t, s, "/topics?index=2&wait=10m"), "the change").expect(t, "topics", 200, `{"topics":["t","u"]}`)
}

// A read at the leader level reads the state again if the first one is too old.
func TestLeaderReadIsFreshAfterItsWait(t *testing.T) {
	f := newFakeReplica(t)
	f.contact = time.Hour
	f.onFresh = func(context.Context, consistency.Level) error {
		f.contact = 0
		return nil
	}
	get(t, start(t, Config{Replica: f}), "/topics?consistency=leader&max_stale=1m").expect(t,
		"topics", 200, `{"topics":[]}`)
}

// A read fetches the state only once, at every consistency level.
func TestReadsTakeOneState(t *testing.T) {
	f := newFakeReplica(t)
	var reads atomic.Int32
	f.onRead = func(context.Context) error { reads.Add(1); return nil }
	s := start(t, Config{Replica: f})
	for _, level := range []string{"local", "leader", "linearizable"} {
		reads.Store(0)
		get(t, s, "/topics?max_stale=1m&consistency="+level).expect(t, level, 200, `{"topics":[]}`)
		if n := reads.Load(); n != 1 {
			t.Errorf("%s: %d states were read", level, n)
		}
	}
}

// While its lease holds, the leader satisfies any max_stale, even though its registry trails its
// log by a few milliseconds under load.
func TestMaxStaleOfTheLeader(t *testing.T) {
	for _, c := range []struct {
		name, leader string
		lease        error
		code         int
	}{
		{"leader", "r1", nil, 200},
		{"leader without its lease", "r1", api.ErrNotConfirmed, 503},
		{"follower", "r2", nil, 503},
		{"no leader", "", nil, 503},
	} {
		f := newFakeReplica(t)
		f.leader, f.contact = c.leader, 5*time.Millisecond
		f.onFresh = func(context.Context, consistency.Level) error { return c.lease }
		s := start(t, Config{Replica: f, Info: Info{Name: "r1"}})
		for _, query := range []string{"max_stale=0", "max_stale=1ms", "max_stale=0&index=1&wait=1ms"} {
			if g := get(t, s, "/topics?"+query); g.code != c.code {
				t.Errorf("%s, %s: %d %s, want %d", c.name, query, g.code, g.body, c.code)
			}
		}
	}
}
