package servers

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Term is a time in which one replica leads, or none does. Each has one Term for all that ask, so
// two of them can be compared.
type Term struct {
	Leader string          // id of the replica that leads; "" while this replica knows none
	Number uint64          // Raft's term, 0 without a leader
	Own    bool            // this replica leads
	Since  time.Time       // when this replica has noticed
	Over   <-chan struct{} // closed when another replica leads, or none, or the same one in another of Raft's terms

	over        chan struct{}
	established atomic.Pointer[time.Time] // see Establish
}

// HasLeader reports whether a leader is known.
func (t *Term) HasLeader() bool { return t.Leader != "" }

// Led returns the number of the term if this replica leads in it, and 0 otherwise.
func (t *Term) Led() uint64 {
	if !t.Own {
		return 0
	}
	return t.Number
}

// Lasts blocks until the term has lasted for d. It returns false if the term or the context ends before that.
func (t *Term) Lasts(ctx context.Context, d time.Duration) bool {
	due := time.NewTimer(d - time.Since(t.Since))
	defer due.Stop()
	select {
	case <-due.C:
		return true
	case <-t.Over:
	case <-ctx.Done():
	}
	return false
}

// Context returns a context that ends with the term. The caller must call cancel.
func (t *Term) Context(parent context.Context) (ctx context.Context, cancel context.CancelFunc) {
	ctx, cancel = context.WithCancel(parent)
	go func() {
		defer cancel()
		select {
		case <-t.Over:
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// Establish records that this replica has committed an entry in its term. From then on its commit
// index covers all that earlier leaders have committed, so it may answer reads.
func (t *Term) Establish() {
	now := time.Now()
	t.established.Store(&now)
}

// Established returns for how long the term has been established. ok is false if it is not.
func (t *Term) Established() (lasts time.Duration, ok bool) {
	since := t.established.Load()
	if since == nil {
		return 0, false
	}
	return time.Since(*since), true
}

// Suspend makes this replica answer no reads as the leader, because another one may be elected at
// any time. resume takes that back.
func (t *Term) Suspend() (resume func()) {
	was := t.established.Swap(nil)
	return func() { t.established.CompareAndSwap(nil, was) }
}

// Raft tells a Leadership which replica leads. *raft.Raft implements it.
type Raft interface {
	CurrentTerm() uint64
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
}

// Leadership has the present Term. Its methods may be called from any goroutine.
type Leadership struct {
	raft Raft
	own  string // id of this replica

	mu  sync.Mutex // held while now changes
	now atomic.Pointer[Term]
}

// NewLeadership returns the Leadership as the Raft of this replica knows it, which has the given id.
func NewLeadership(own string, r Raft) *Leadership {
	l := &Leadership{raft: r, own: own}
	l.now.Store(l.begin("", 0))
	l.Term()
	return l
}

func (l *Leadership) begin(leader string, number uint64) *Term {
	over := make(chan struct{})
	return &Term{
		Leader: leader,
		Number: number,
		Own:    leader != "" && leader == l.own,
		Since:  time.Now(),
		Over:   over,
		over:   over,
	}
}

// Term returns the present Term. It asks Raft, so the result is never older than the call. It does not block.
func (l *Leadership) Term() *Term {
	if now := l.now.Load(); l.isPresent(now) {
		return now
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now.Load()
	if leader, number := l.ask(); leader != now.Leader || number != now.Number {
		next := l.begin(leader, number)
		l.now.Store(next)
		close(now.over)
		return next
	}
	return now
}

func (l *Leadership) isPresent(t *Term) bool {
	leader, number := l.ask()
	return leader == t.Leader && number == t.Number
}

// ask returns the id of the leader, and the term in which it leads. Raft forgets the leader before
// it changes the term, and knows the next leader only after that.
func (l *Leadership) ask() (leader string, number uint64) {
	for {
		before := l.raft.CurrentTerm()
		_, id := l.raft.LeaderWithID()
		if id == "" {
			return "", 0
		}
		if l.raft.CurrentTerm() == before {
			return string(id), before
		}
	}
}

// Await blocks until a Term is as wanted, and returns it. ok is false if the context ends before that.
func (l *Leadership) Await(ctx context.Context, wanted func(*Term) bool) (t *Term, ok bool) {
	for {
		t := l.Term()
		if ctx.Err() != nil {
			return t, false
		}
		if wanted(t) {
			return t, true
		}
		select {
		case <-t.Over:
		case <-ctx.Done():
		}
	}
}

// observed is how many changes Raft may report at once.
const observed = 64

// Follow ends each Term as soon as Raft reports a change, until the context ends. It then returns nil.
//
// Raft drops a report when others wait. That does no harm, because Follow looks at Raft itself after each of those.
func (l *Leadership) Follow(ctx context.Context, r *raft.Raft) error {
	changes := make(chan raft.Observation, observed)
	observer := raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		_, is := o.Data.(raft.LeaderObservation)
		return is
	})
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)
	for {
		l.Term()
		select {
		case <-ctx.Done():
			return nil
		case <-changes:
		}
	}
}
