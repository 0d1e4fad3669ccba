package journal

import (
	"errors"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// Session represents the connection of one nsqd after IDENTIFY. It is safe for concurrent use.
type Session struct {
	sessions *Sessions
	info     fsm.ProducerInfo
	// evict closes the connection, which makes the nsqd reconnect.
	evict func()

	// queuedBytes is guarded by Journal.mu; see Journal.shareOf.
	queuedBytes int

	mu     sync.Mutex
	number uint64
	// names holds what the nsqd has registered on this connection.
	names nameSet
	// unapplied is the number of this session's unapplied changes.
	unapplied int
	// The shrunk channel is closed when the number of unapplied changes falls to RegisterWindow.
	// The channel is nil if nothing is waiting.
	shrunk chan struct{}
	// lastPing is the time of the last PING, or of IDENTIFY if there has been no PING.
	lastPing time.Time
	// silence is the time since lastPing. Each tick of WatchSilence adds to it.
	silence time.Duration
	// active is the value of the last SetActive change that was sent to the registry.
	active bool
	// settled is set once the nsqd has sent a PING, which shows that the nsqd has finished
	// registering.
	settled  bool
	closed   bool
	detached bool
	closedAt time.Time
	// large is the number of bytes that this session has reserved in the infoBudget.
	large int
}

// Register adds a topic to the session. If the channel argument is not empty, Register adds that
// channel too. The call may block for up to the commit timeout. If the pending result is true, the
// change is queued but must not be acknowledged with OK. If err is not nil, the change was not
// queued.
func (s *Session) Register(topic, channel string) (pending bool, err error) {
	c := fsm.Register(0, topic, channel)
	return s.change(&c)
}

// Unregister removes a channel, or the whole topic if the channel argument is empty. Unregister
// blocks under the same conditions as Register, and its results have the same meaning.
func (s *Session) Unregister(topic, channel string) (pending bool, err error) {
	c := fsm.Unregister(0, topic, channel)
	return s.change(&c)
}

// change queues a change and waits until the change may be acknowledged. The argument is a pointer
// because copies of a Change would grow each connection's stack to 8 KiB.
func (s *Session) change(c *fsm.Change) (pending bool, err error) {
	if s.sessions.space.Full() != nil {
		return false, api.ErrDiskFull
	}
	// The commit timeout includes the wait in admit, because nsqd allows one second for the whole command.
	began := time.Now()
	queued, err := s.admit(c)
	if err != nil {
		return false, err
	}
	number, err := s.append(c)
	queued(number)
	if err != nil {
		return false, err
	}
	if !s.awaitWindow(number, began) {
		return true, nil
	}
	s.sessions.journal.Ack(number)
	return false, nil
}

// append queues a change and updates s.names in one critical section. A concurrent reopen therefore
// cannot lose the change: either reopen finds it in s.names, or the change is queued afterwards,
// under the new session number.
func (s *Session) append(c *fsm.Change) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.appendLocked(c, true)
}

// appendLocked queues a change. The fromClient argument is true if the client requested the change. The
// caller must hold s.mu.
func (s *Session) appendLocked(c *fsm.Change, fromClient bool) (uint64, error) {
	c.Session = s.number
	number, err := s.sessions.journal.add(c, s, fromClient)
	if err != nil {
		return 0, err
	}
	s.unapplied++
	switch c.Kind {
	case fsm.KindRegister:
		s.names.add(c.Topic, c.Channel)
	case fsm.KindUnregister:
		s.names.remove(c.Topic, c.Channel)
	}
	return number, nil
}

// admit checks a REGISTER with Config.Admit. The check runs even if the session already holds the
// name, because the registry may have deleted the name in the meantime.
func (s *Session) admit(c *fsm.Change) (queued func(number uint64), err error) {
	if s.sessions.cfg.Admit == nil || c.Kind != fsm.KindRegister {
		return func(uint64) {}, nil
	}
	s.mu.Lock()
	known, has := s.names.has(c.Topic, c.Channel)
	before := s.names.len()
	s.mu.Unlock()
	after := before
	if !known {
		after++
	}
	if c.Channel != "" && !has {
		after++
	}
	if after == before {
		after = 0
	}
	return s.sessions.cfg.Admit(*c, after)
}

// reopen registers the session and all its topics again under a new session number. The dropped
// argument is the session number that the registry has dropped. If the session no longer has that
// number, reopen does nothing. reopen does not block.
func (s *Session) reopen(dropped uint64) {
	s.mu.Lock()
	err := s.reopenLocked(dropped)
	s.mu.Unlock()
	if err != nil {
		s.evict()
	}
}

// reopenLocked queues the changes for reopen. The caller must hold s.mu.
func (s *Session) reopenLocked(dropped uint64) error {
	if s.closed || s.number != dropped {
		return nil
	}
	number, err := s.sessions.journal.Append(fsm.OpenSession(s.info), s)
	if err != nil {
		return err
	}
	s.unapplied++
	s.sessions.renumber(s, number)
	s.number = number
	var errs []error
	queue := func(c fsm.Change) {
		_, err := s.appendLocked(&c, false)
		errs = append(errs, err)
	}
	for topic, channels := range s.names.all() {
		if len(channels) == 0 {
			queue(fsm.Register(0, topic, ""))
		}
		for _, channel := range channels {
			queue(fsm.Register(0, topic, channel))
		}
	}
	if s.settled {
		queue(fsm.Settle(0))
	}
	if !s.active {
		queue(fsm.SetActive(0, false))
	}
	return errors.Join(errs...)
}

// awaitWindow blocks until the change with this number may be acknowledged. That requires at most
// RegisterWindow unapplied changes in the session, and at most MaxUnapplied in the replica. Neither
// limit applies while Config.ReadsPending returns true. The result is false if the commit timeout
// expires first. The timeout is measured from the time in the began argument.
func (s *Session) awaitWindow(number uint64, began time.Time) bool {
	room, below := s.sessions.journal.ackable(number), s.overWindow()
	if (room == nil && below == nil) || (s.sessions.cfg.ReadsPending != nil && s.sessions.cfg.ReadsPending()) {
		return true
	}
	s.sessions.journal.Hurry(number)
	t := time.NewTimer(s.sessions.cfg.CommitTimeout - time.Since(began))
	defer t.Stop()
	for room != nil || below != nil {
		select {
		case <-room:
			room = nil
		case <-below:
			below = s.overWindow()
		case <-t.C:
			return false
		}
	}
	return true
}

// overWindow returns nil if the session has at most RegisterWindow unapplied changes. If the
// session has more, overWindow returns a channel that is closed when the caller should check again.
func (s *Session) overWindow() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unapplied <= s.sessions.cfg.RegisterWindow {
		return nil
	}
	if s.shrunk == nil {
		s.shrunk = make(chan struct{})
	}
	return s.shrunk
}

// Complete implements Completer.
func (s *Session) Complete(uint64, error) {
	s.mu.Lock()
	s.unapplied--
	if s.shrunk != nil && s.unapplied <= s.sessions.cfg.RegisterWindow {
		close(s.shrunk)
		s.shrunk = nil
	}
	s.releaseInfo()
	s.mu.Unlock()
}

// Ping records a PING. The first PING marks the session as settled (fully registered), because an
// nsqd sends its first PING only after registering all its topics. Ping does not block.
func (s *Session) Ping() {
	s.mu.Lock()
	s.resetSilence()
	settle, activate := !s.settled, !s.active
	s.settled = true
	s.active = true
	var errs []error
	if activate {
		errs = append(errs, s.appendAcked(fsm.SetActive(0, true)))
	}
	if settle {
		errs = append(errs, s.appendAcked(fsm.Settle(0)))
	}
	s.mu.Unlock()
	if errors.Join(errs...) != nil {
		s.evict()
	}
}

// appendAcked queues a change and marks it as acknowledged, so that reads wait for the change even
// though no client is waiting for a response. The caller must hold s.mu.
func (s *Session) appendAcked(c fsm.Change) error {
	number, err := s.appendLocked(&c, false)
	if err == nil {
		s.sessions.journal.Ack(number)
	}
	return err
}

// resetSilence restarts the inactivity timer. The next tick of WatchSilence adds its whole
// interval, even the part before the PING. The timer therefore starts two intervals below zero, so
// that an nsqd is never marked inactive early. The caller must hold s.mu or have the only reference
// to the session.
func (s *Session) resetSilence() {
	s.lastPing = time.Now()
	s.silence = -2 * await.Period(s.sessions.cfg.InactiveTimeout)
}

// addSilence advances the inactivity timer and marks the session inactive once the timer exceeds
// the given timeout.
func (s *Session) addSilence(step, timeout time.Duration) {
	s.mu.Lock()
	s.silence += step
	var err error
	if s.active && !s.closed && s.silence > timeout {
		s.active = false
		err = s.appendAcked(fsm.SetActive(0, false))
	}
	s.mu.Unlock()
	if err != nil {
		s.evict()
	}
}

// Close ends the session after the nsqd has closed its connection. If this replica is healthy, the
// nsqd is unlisted immediately. If this replica is unhealthy, the session is detached instead.
// Close does not block.
func (s *Session) Close() { s.End(s.sessions.endOf()) }

// Detach ends the session after this replica has closed the connection or the connection broke. The
// session becomes an orphan and stays listed until the nsqd reconnects or the grace period expires.
// Detach does not block.
func (s *Session) Detach() { s.End(fsm.KindDetach) }

// End ends the session with a CloseSession or Detach change. Later calls have no effect. End does
// not block.
func (s *Session) End(how fsm.Kind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	s.detached = how == fsm.KindDetach
	s.closedAt = time.Now()
	s.sessions.remove(s.number)
	// Queueing the change fails only during shutdown.
	_ = s.appendAcked(fsm.Change{Kind: how})
}

// Number returns the session's number in the registry, which is the number of its OpenSession
// change. The number changes when the session is reopened.
func (s *Session) Number() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.number
}

// Unapplied returns the number of this session's changes that have not been applied locally.
func (s *Session) Unapplied() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unapplied
}

// Has returns the nsqd's info and reports whether the nsqd has registered the given topic on this
// connection. The registry may have deleted the topic since.
func (s *Session) Has(topic string) (info fsm.ProducerInfo, has bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	has, _ = s.names.has(topic, "")
	return s.info, has
}

// Pinged returns the time of the last PING, or of IDENTIFY if there has been none.
func (s *Session) Pinged() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastPing
}
