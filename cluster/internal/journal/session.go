package journal

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// Session is the connection of one nsqd after its IDENTIFY. Its methods may be called from any goroutine.
type Session struct {
	sessions *Sessions
	info     fsm.ProducerInfo
	evict    func() // closes the connection, so that the nsqd connects again

	mu            sync.Mutex
	number        uint64              // see Number
	topics        map[string][]string // the channels of each registered topic, sorted
	registrations int                 // topics and channels in topics
	unapplied     int                 // number of its changes that are not applied
	shrunk        chan struct{}       // closed when unapplied is within the window; nil while no goroutine waits
	lastPing      time.Time           // of IDENTIFY before the first PING
	silence       time.Duration       // since lastPing, in ticks
	active        bool                // as the registry was last told
	settled       bool                // the nsqd has sent a PING, so it has registered all its topics
	closed        bool
	detached      bool
	closedAt      time.Time
	large         int // bytes reserved in the infoBudget
}

// Register adds a topic to the session, and a channel unless it is "". It may block for the commit
// timeout. pending means that the change is queued, but must not be answered OK. After an error the
// change is not queued.
func (s *Session) Register(topic, channel string) (pending bool, err error) {
	c := fsm.Register(0, topic, channel)
	return s.change(&c)
}

// Unregister removes a channel from the session, or the topic if channel is "". It blocks and returns as Register does.
func (s *Session) Unregister(topic, channel string) (pending bool, err error) {
	c := fsm.Unregister(0, topic, channel)
	return s.change(&c)
}

// change queues a change and waits until it may be answered OK. It passes a pointer on, because
// copies would make the stack of each connection grow to 8 KiB.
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
	if !s.inWindow(number, began) {
		return true, nil
	}
	s.sessions.journal.Ack(number)
	return false, nil
}

// append queues a change of this session and applies it to topics. Both happen under the lock,
// because reopen must include each change that was queued before it, and each later change must
// have the new number.
func (s *Session) append(c *fsm.Change) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.appendLocked(c, true)
}

// appendLocked queues a change, which the client has asked for or not. The caller holds the lock.
func (s *Session) appendLocked(c *fsm.Change, asked bool) (uint64, error) {
	c.Session = s.number
	number, err := s.sessions.journal.add(c, s, asked)
	if err != nil {
		return 0, err
	}
	s.unapplied++
	switch c.Kind {
	case fsm.KindRegister:
		s.note(c.Topic, c.Channel)
	case fsm.KindUnregister:
		s.forget(c.Topic, c.Channel)
	}
	return number, nil
}

// admit passes a REGISTER to Config.Admit. It does so even for a name that the session has already,
// because the registry may have deleted that name since.
func (s *Session) admit(c *fsm.Change) (queued func(number uint64), err error) {
	if s.sessions.cfg.Admit == nil || c.Kind != fsm.KindRegister {
		return func(uint64) {}, nil
	}
	s.mu.Lock()
	channels, known := s.topics[c.Topic]
	_, has := slices.BinarySearch(channels, c.Channel)
	before := s.registrations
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

// note adds a topic, and a channel unless it is "", to topics.
func (s *Session) note(topic, channel string) {
	channels, known := s.topics[topic]
	i, has := slices.BinarySearch(channels, channel)
	switch {
	case channel != "" && !has:
		s.topics[topic] = slices.Insert(channels, i, channel)
		s.registrations++
	case !known:
		s.topics[topic] = nil
	}
	if !known {
		s.registrations++
	}
}

// forget removes a channel, or the topic if it is "", from topics.
func (s *Session) forget(topic, channel string) {
	if channel == "" {
		if channels, known := s.topics[topic]; known {
			s.registrations -= 1 + len(channels)
		}
		delete(s.topics, topic)
		return
	}
	if i, has := slices.BinarySearch(s.topics[topic], channel); has {
		s.topics[topic] = slices.Delete(s.topics[topic], i, i+1)
		s.registrations--
	}
}

// reopen registers the session again with all its topics, under a new number. It does nothing
// unless the session has the number dropped. It does not block.
func (s *Session) reopen(dropped uint64) {
	s.mu.Lock()
	err := s.reopenLocked(dropped)
	s.mu.Unlock()
	if err != nil {
		s.evict()
	}
}

// reopenLocked queues the changes of reopen. The caller holds the lock.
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
	for topic, channels := range s.topics {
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

// inWindow blocks until the change with this number may be answered OK, and returns false once the
// commit timeout has passed since began. The session may have RegisterWindow unapplied changes, and the
// replica MaxUnapplied before this one. There is no bound while reads include pending changes.
func (s *Session) inWindow(number uint64, began time.Time) bool {
	room, below := s.sessions.journal.ackable(number), s.overWindow()
	if room == nil && below == nil || s.sessions.cfg.ReadsPending != nil && s.sessions.cfg.ReadsPending() {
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

// overWindow returns nil when the session is within its window. Otherwise it returns a channel that
// is closed when it may be.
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

// Ping records a PING of the nsqd. The first one settles the session, because the nsqd has
// registered all its topics then. It does not block.
func (s *Session) Ping() {
	s.mu.Lock()
	s.resetSilence()
	settle, activate := !s.settled, !s.active
	s.settled, s.active = true, true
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

// appendAcked queues a change that no client waits for, but for which reads wait. The caller holds the lock.
func (s *Session) appendAcked(c fsm.Change) error {
	number, err := s.appendLocked(&c, false)
	if err == nil {
		s.sessions.journal.Ack(number)
	}
	return err
}

// resetSilence starts the silence at -2 ticks, because a tick may have begun just before the PING,
// and no nsqd may count as inactive early. The caller holds the lock, or has the only reference to
// the session.
func (s *Session) resetSilence() {
	s.lastPing = time.Now()
	s.silence = -2 * await.Period(s.sessions.cfg.InactiveTimeout)
}

// addSilence adds a tick to the silence, and tells the registry when the silence exceeds the timeout.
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

// Close ends the session because its nsqd has closed the connection. A healthy replica unlists the
// nsqd at once; otherwise the session is detached. Close does not block.
func (s *Session) Close() { s.End(s.sessions.endOf()) }

// Detach ends the session because this side has closed the connection, or it broke. The session
// becomes an orphan, which stays listed until the nsqd is back or the grace is over. Detach does
// not block.
func (s *Session) Detach() { s.End(fsm.KindDetach) }

// End ends the session by a change of the given kind, CloseSession or Detach. Only the first end
// counts. End does not block.
func (s *Session) End(how fsm.Kind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.closed, s.detached, s.closedAt = true, how == fsm.KindDetach, time.Now()
	s.sessions.remove(s.number)
	_ = s.appendAcked(fsm.Change{Kind: how}) // fails only when the replica is closing
}

// Number returns the number of the session in the registry, which is that of its OpenSession
// change. It changes when the session is reopened.
func (s *Session) Number() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.number
}

// Unapplied returns the number of changes of this session that are not applied here.
func (s *Session) Unapplied() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unapplied
}

// Has returns the nsqd, and whether it has registered a topic and not unregistered it. The registry
// may have deleted that.
func (s *Session) Has(topic string) (info fsm.ProducerInfo, has bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, has = s.topics[topic]
	return s.info, has
}

// Pinged returns the time of the last PING, or of the IDENTIFY before the first one.
func (s *Session) Pinged() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastPing
}
