package overlay

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// replica is the journal and registry of one replica. The test controls when entries are committed.
type replica struct {
	*Overlay
	t         *testing.T
	sessions  *journal.Sessions
	connected atomic.Bool
	taken     uint64   // number of the newest change in unsent
	unsent    [][]byte // entries that are not committed
}

func newReplica(t *testing.T) *replica {
	t.Helper()
	r := newStartingReplica(t)
	r.catchUp()
	return r
}

// newStartingReplica returns a replica that has not committed anything yet.
func newStartingReplica(t *testing.T) *replica {
	t.Helper()
	j := journal.New("id", 1)
	r := &replica{t: t}
	r.connected.Store(true)
	r.Overlay = &Overlay{
		Log:          slog.New(slog.DiscardHandler),
		Replica:      "id",
		Journal:      j,
		Registry:     fsm.New(),
		Connected:    r.connected.Load,
		RegistryAsOf: time.Now,
	}
	r.sessions = journal.NewSessions(journal.Config{
		RegisterWindow:  2,
		CommitTimeout:   time.Second,
		InactiveTimeout: time.Hour,
		ReadsPending:    r.On,
	},
		j, nil, func() fsm.Kind { return fsm.KindDetach })
	if _, err := j.Append(fsm.OpenReplica("r1"), nil); err != nil {
		t.Fatal(err)
	}
	return r
}

// catchUp commits the replica's first change.
func (r *replica) catchUp() {
	r.t.Helper()
	r.commit()
	r.entry(fsm.EncodeCommands(fsm.RaiseFormat(fsm.MaxFormat)))
}

// entry commits an entry and, like package cluster, notifies the sessions before the journal.
func (r *replica) entry(data []byte) {
	r.t.Helper()
	o, err := r.Registry.Apply(r.Registry.Head().Index()+1, data)
	if err != nil || o.Err != nil {
		r.t.Fatal(err, o)
	}
	for _, e := range o.Events {
		if e.Kind == fsm.SessionDropped {
			r.sessions.Reopen(e.Session.Number)
		}
	}
	if o.Replica != "" {
		r.Journal.Observe(o.Last, o.Result)
	}
}

// take moves the new changes of the journal into an entry.
func (r *replica) take() {
	r.t.Helper()
	entries, ok := r.Journal.Pending(r.taken + 1)
	if !ok {
		r.t.Fatal("uncommitted changes have left the journal")
	}
	r.unsent, r.taken = append(r.unsent, entries...), r.Journal.Newest()
}

// commit commits the oldest entry, and reports whether there was one.
func (r *replica) commit() bool {
	r.t.Helper()
	r.take()
	if len(r.unsent) == 0 {
		return false
	}
	oldest := r.unsent[0]
	r.unsent = r.unsent[1:]
	r.entry(oldest)
	return true
}

// read returns the state that a client of this replica would see.
func (r *replica) read() *fsm.State {
	if s := r.State(); s != nil {
		return s
	}
	return r.Registry.State()
}

func (r *replica) connect(n int) *journal.Session {
	r.t.Helper()
	s, err := r.sessions.Open(fsm.ProducerInfo{
		RemoteAddress:    "10.0.0.1:5",
		Hostname:         "h",
		BroadcastAddress: fmt.Sprintf("nsqd-%d", n),
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}, func() {})
	if err != nil {
		r.t.Fatal(err)
	}
	r.take()
	return s
}

func (r *replica) register(s *journal.Session, topic string) {
	r.t.Helper()
	if pending, err := s.Register(topic, "c"); pending || err != nil {
		r.t.Fatalf("REGISTER %s: pending %v, error %v", topic, pending, err)
	}
	r.take()
}

// lists reports whether a lookup of the topic shows the n-th nsqd.
func lists(s *fsm.State, topic string, n int) bool {
	body, ok := s.Lookup(topic)
	return ok && strings.Contains(string(body), fmt.Sprintf(`"nsqd-%d"`, n))
}

func listings(s *fsm.State) string { return string(s.Topics()) + string(s.Nodes()) }

// running runs test in a synctest bubble while the Overlay is running.
func (r *replica) running(test func()) {
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- r.Run(ctx) }()
	defer func() {
		stop()
		<-done
	}()
	test()
}

// After some time without a leader, reads include pending changes and new changes are acknowledged
// immediately. The replicated registry does not change.
func TestWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t)
		r.running(func() {
			time.Sleep(time.Minute)
			if r.On() {
				t.Fatal("on, though there is a leader")
			}
			r.connected.Store(false)
			time.Sleep(After - 2*period)
			if r.On() {
				t.Fatal("on during an ordinary election")
			}
			time.Sleep(3 * period)
			if !r.On() {
				t.Fatal("the overlay is off although there is no leader")
			}
			if s := r.read(); s.Committed() != s {
				t.Error("a read is marked as overlaid although nothing is pending")
			}
			before := r.Registry.State()
			began := time.Now()
			for n := range 3 {
				s := r.connect(n)
				for i := range 10 { // more than the register window
					r.register(s, fmt.Sprintf("topic-%d", i))
					if got := r.read(); !lists(got, fmt.Sprintf("topic-%d", i), n) || got.Committed() != before {
						t.Fatalf("nsqd %d got OK for topic %d, which is not listed", n, i)
					}
				}
			}
			if waited := time.Since(began); waited > 0 {
				t.Errorf("REGISTERs waited for %s", waited)
			}
			if r.Registry.State() != before {
				t.Error("the replicated registry has changed")
			}
		})
	})
}

// Even with a leader, a read that times out starts the Overlay, which ends once everything is
// committed.
func TestStartedByARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t)
		r.running(func() {
			r.register(r.connect(1), "topic")
			if !lists(r.Start(), "topic", 1) || !r.On() {
				t.Fatal("not listed")
			}
			time.Sleep(time.Minute)
			if !r.On() || !lists(r.read(), "topic", 1) {
				t.Fatal("the overlay turned off before all changes were committed")
			}
			for r.commit() {
			}
			time.Sleep(5 * period)
			if r.On() || !lists(r.read(), "topic", 1) {
				t.Errorf("on %v after everything is committed", r.On())
			}
		})
	})
}

func TestNotBeforeItHasCaughtUp(t *testing.T) {
	r := &Overlay{Journal: journal.New("id", 1)}
	if r.Start() != nil || r.On() {
		t.Error("the overlay started before the replica caught up")
	}
	r = nil
	if r.Start() != nil || r.State() != nil || r.On() || r.Run(t.Context()) != nil {
		t.Error("a nil overlay is not off")
	}
}

// A replica may wait a long time for its cluster to form. Its first change can then be applied before
// the leader has responded to any other request, which must not look like a loss of quorum.
func TestWaitingToJoinDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStartingReplica(t)
		r.connected.Store(false)
		r.running(func() {
			time.Sleep(2 * After)
			r.catchUp()
			time.Sleep(After - 2*period)
			if r.On() {
				t.Fatal("the overlay is on right after the replica has joined")
			}
			time.Sleep(3 * period)
			if !r.On() {
				t.Fatal("the overlay is off although there is no leader")
			}
		})
	})
}

// The majority has dropped the sessions of a partitioned replica. When the partition heals, no read
// may miss an nsqd at any point.
func TestSessionsDroppedDuringPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for pause := range 4 { // number of leader checks between two entries
			r := newReplica(t)
			r.running(func() {
				r.register(r.connect(1), "old")
				for r.commit() {
				}
				r.connected.Store(false)
				time.Sleep(After + 2*period)
				r.register(r.connect(2), "new")
				whole := func(when string) {
					t.Helper()
					if s := r.read(); !lists(s, "old", 1) || !lists(s, "new", 2) {
						t.Fatalf("%s, with a pause of %d: %s", when, pause, listings(s))
					}
				}
				whole("cut off")
				r.connected.Store(true)
				for _, c := range []fsm.Change{fsm.LoseReplica("id", 1), fsm.ExpireReplica("id", 1)} {
					r.entry(fsm.EncodeCommands(c))
					whole("dropped")
					time.Sleep(time.Duration(pause) * period)
					whole("dropped, later")
				}
				for r.commit() {
					whole("committing")
					time.Sleep(time.Duration(pause) * period)
					whole("committing, later")
				}
				time.Sleep(5 * period)
				whole("over")
			})
			if r.On() || r.layers.copied != nil {
				t.Error("the overlay was not turned off and released")
			}
		}
	})
}

// What reads show without a quorum must equal what is eventually committed, with the same order and
// no duplicated change.
func TestSameAsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(200) {
			random := rand.New(rand.NewPCG(seed, 0))
			r := newReplica(t)
			r.connected.Store(false)
			if r.Start() == nil {
				t.Fatal("not started")
			}
			var sessions []*journal.Session
			for range 60 {
				switch random.IntN(9) {
				case 0:
					sessions = append(sessions, r.connect(random.IntN(5)))
				case 1, 2, 3, 4:
					if len(sessions) > 0 {
						r.register(sessions[random.IntN(len(sessions))], fmt.Sprintf("topic-%d", random.IntN(4)))
					}
				case 5:
					if len(sessions) > 0 {
						sessions[random.IntN(len(sessions))].Ping()
					}
				case 6:
					if len(sessions) > 0 {
						i := random.IntN(len(sessions))
						sessions[i].Close()
						sessions = append(sessions[:i], sessions[i+1:]...)
					}
				case 7:
					r.commit()
				case 8:
					r.check(period)
				}
				r.take()
				r.read()
			}
			shown := listings(r.read())
			for r.commit() {
			}
			if committed := listings(r.Registry.State()); shown != committed {
				t.Fatalf("seed %d: reads showed\n%s, committed is\n%s", seed, shown, committed)
			}
		}
	})
}
