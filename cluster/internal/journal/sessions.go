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

// Sessions lists the open sessions of this replica.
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
	RegisterWindow  int           // unapplied changes of one session that may be answered OK; 0 waits for each commit
	CommitTimeout   time.Duration // longest wait of a REGISTER or UNREGISTER
	ReplicaGrace    time.Duration // how long the registry lists a detached session
	InactiveTimeout time.Duration // silence after which an nsqd is inactive

	// ReadsPending, if set, reports whether reads here include changes that are not applied, so that any change may be
	// answered OK. It must not block.
	ReadsPending func() bool

	// Admit, if set, returns an error if a REGISTER must not be queued. registrations is how many
	// topics and channels the session would have afterwards, or 0 if the REGISTER adds none. The
	// session calls queued with the change's number, or with 0 if it could not queue the change.
	// Admit may block briefly.
	Admit func(c fsm.Change, registrations int) (queued func(number uint64), err error)
}

// NewSessions returns an empty list. Sessions append their changes to j. While space says that the
// disk is full, they refuse to register; a nil space is never full. endOf returns the kind of
// change that ends a session whose nsqd has closed the connection, see EndOf.
func NewSessions(cfg Config, j *Journal, space *storage.Space, endOf func() fsm.Kind) *Sessions {
	return &Sessions{cfg: cfg, journal: j, space: space, endOf: endOf, byNumber: make(map[uint64]*Session)}
}

// Open begins the session of an nsqd. It blocks only for a large info (from 4 KiB on), for the commit timeout at most.
// evict closes the connection; it must not block, and may be called from any goroutine, more than once.
func (ss *Sessions) Open(info fsm.ProducerInfo, evict func()) (*Session, error) {
	large, ok := ss.infos.take(info)
	if !ok {
		return nil, api.ErrOverloaded
	}
	s := &Session{sessions: ss, info: info, evict: evict, active: true, topics: make(map[string][]string), large: large}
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

// begin queues the OpenSession change and lists the session.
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

// renumber lists the session under a new number instead of its present one.
func (ss *Sessions) renumber(s *Session, number uint64) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	delete(ss.byNumber, s.number)
	ss.byNumber[number] = s
}

// remove removes a session from the list.
func (ss *Sessions) remove(number uint64) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	delete(ss.byNumber, number)
}

// Reopen registers the session with this number again, because the registry has dropped it although
// its connection lives. It does not block.
func (ss *Sessions) Reopen(number uint64) {
	if s := ss.Get(number); s != nil {
		s.reopen(number)
	}
}

// Get returns the session with this number, nil for none.
func (ss *Sessions) Get(number uint64) *Session {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return ss.byNumber[number]
}

// All returns the open sessions, in no order.
func (ss *Sessions) All() []*Session {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	all := make([]*Session, 0, len(ss.byNumber))
	for _, s := range ss.byNumber {
		all = append(all, s)
	}
	return all
}

// WatchSilence makes sessions inactive whose nsqds have stopped sending PING, until the context
// ends. It then returns nil.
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
