package journal

import (
	"context"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// Sessions tracks the open sessions of this replica.
type Sessions struct {
	cfg     Config
	journal *Journal
	space   *storage.Space
	endOf   func() fsm.Kind

	mu       sync.Mutex
	byNumber map[uint64]*Session

	infos infoBudget
}

// Config holds the limits of sessions.
type Config struct {
	// RegisterWindow is how many of a session's changes may be acknowledged before they are
	// applied. If it is 0, every command waits for its commit.
	RegisterWindow int
	// CommitTimeout bounds how long a REGISTER or UNREGISTER blocks.
	CommitTimeout time.Duration
	// ReplicaGrace is how long the registry keeps a detached session listed.
	ReplicaGrace time.Duration
	// InactiveTimeout is how long an nsqd may go without a PING before it is marked inactive.
	InactiveTimeout time.Duration

	// ReadsPending, if set, reports whether local reads include unapplied changes. If they do,
	// every change can be acknowledged immediately. The function must not block.
	ReadsPending func() bool

	// Admit, if set, returns an error if a REGISTER must not be queued. The registrations argument
	// is how many topics and channels the session would have afterwards, or 0 if the REGISTER adds
	// none. If Admit succeeds, the session calls the returned function with the change's number, or
	// with 0 if the change could not be queued. Admit may block briefly.
	Admit func(c fsm.Change, registrations int) (queued func(number uint64), err error)
}

// NewSessions returns an empty set of sessions that append their changes to the given journal.
// Sessions reject registrations while the space argument reports a full disk; if that argument is
// nil, the disk never counts as full. The endOf function decides how to end a session whose nsqd
// has closed the connection; see EndOf.
func NewSessions(cfg Config, j *Journal, space *storage.Space, endOf func() fsm.Kind) *Sessions {
	return &Sessions{cfg: cfg, journal: j, space: space, endOf: endOf, byNumber: make(map[uint64]*Session)}
}

// Open starts a session for an nsqd. The call blocks only if the info is large (4 KiB or more), and
// then for at most the commit timeout. The evict function closes the connection, and must be
// non-blocking, idempotent and safe for concurrent use.
func (ss *Sessions) Open(info fsm.ProducerInfo, evict func()) (*Session, error) {
	large, ok := ss.infos.take(info)
	if !ok {
		return nil, api.ErrOverloaded
	}
	s := &Session{sessions: ss, info: info, evict: evict, active: true, large: large}
	number, err := s.begin()
	if err != nil {
		ss.infos.release(large)
		return nil, err
	}
	if large > 0 {
		s.awaitLarge(number)
	}
	ss.journal.Ack(number)
	return s, nil
}

// begin queues the OpenSession change and adds the session to the set.
func (s *Session) begin() (uint64, error) {
	s.resetSilence()
	s.mu.Lock()
	defer s.mu.Unlock()
	c := fsm.OpenSession(s.info)
	number, err := s.appendLocked(&c, true)
	if err != nil {
		return 0, err
	}
	s.number = number
	s.sessions.renumber(s, number)
	return number, nil
}

// renumber moves a session from its current number to a new one.
func (ss *Sessions) renumber(s *Session, number uint64) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	delete(ss.byNumber, s.number)
	ss.byNumber[number] = s
}

func (ss *Sessions) remove(number uint64) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	delete(ss.byNumber, number)
}

// Reopen registers the session with the given number again. It is called when the registry has
// dropped a session whose connection is still open. Reopen does not block.
func (ss *Sessions) Reopen(number uint64) {
	if s := ss.Get(number); s != nil {
		s.reopen(number)
	}
}

// Get returns the session with this number, or nil.
func (ss *Sessions) Get(number uint64) *Session {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return ss.byNumber[number]
}

// All returns the open sessions in no particular order.
func (ss *Sessions) All() []*Session {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	all := make([]*Session, 0, len(ss.byNumber))
	for _, s := range ss.byNumber {
		all = append(all, s)
	}
	return all
}

// WatchSilence marks sessions inactive when their nsqds stop sending PINGs. It returns nil when ctx
// is canceled.
func (ss *Sessions) WatchSilence(ctx context.Context) error {
	timeout := ss.cfg.InactiveTimeout
	await.Tick(ctx, await.Period(timeout), func(step time.Duration) {
		for _, s := range ss.All() {
			s.addSilence(step, timeout)
		}
	})
	return nil
}

// EvictAll closes all connections, so that the nsqds connect to other replicas.
func (ss *Sessions) EvictAll() {
	for _, s := range ss.All() {
		s.evict()
	}
}
