package channelcheck

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

const (
	// settleTime is the wait after an nsqd's last REGISTER of a topic. An nsqd registers its channels one after
	// another, and waits a second at most for each answer. So it has registered all of them by then.
	settleTime = time.Second
	// retryTime is the time between two attempts at an nsqd.
	retryTime = 15 * time.Second
	// requestTime limits a request to an nsqd.
	requestTime = 5 * time.Second
)

// Session is the connection of an nsqd, as package tcpproto has it.
type Session interface {
	Register(topic, channel string) (pending bool, err error)
	Unregister(topic, channel string) (pending bool, err error)
	Ping()
	Close()
	Detach()
}

// creator has what all sessions share.
type creator struct {
	ctx     context.Context // of the requests, which are made on behalf of no caller
	stop    context.CancelFunc
	running await.Group
	nsqds   nsqdapi.Client
}

func newCreator(h host.Host, files certs.Files) *creator {
	c := &creator{nsqds: nsqdapi.Client{HTTP: nsqdapi.NewHTTP(h, files, requestTime)}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

func (c *creator) close() {
	c.stop()
	c.running.Wait()
	c.nsqds.HTTP.CloseIdleConnections()
}

// Watch returns the session of an nsqd with that HTTP address. When the nsqd has registered a topic
// without channels that the registry has, they are created there, once for each topic of a session.
// An nsqd that is connected to several replicas gets the same requests from each, which have the
// effect of one. Without Config.Registry, Watch returns s.
func (c *Check) Watch(nsqd string, s Session) Session {
	if c.cfg.Registry == nil {
		return s
	}
	return &session{
		Session: s,
		check:   c,
		nsqd:    nsqd,
		done:    make(map[string]bool),
		waiting: make(map[string]*registered),
	}
}

// session notes what an nsqd registers.
type session struct {
	Session
	check *Check
	nsqd  string

	mu      sync.Mutex
	done    map[string]bool        // topics that need no further look
	waiting map[string]*registered // the others
	active  bool                   // a goroutine runs work
	ended   bool
	warned  bool // since the last success
}

// registered has the channels of a topic that the nsqd has registered.
type registered struct {
	channels map[string]bool
	due      time.Time // when to compare them with the registry
}

func (s *session) Register(topic, channel string) (pending bool, err error) {
	pending, err = s.Session.Register(topic, channel)
	if err == nil {
		s.note(topic, channel)
	}
	return pending, err
}

func (s *session) note(topic, channel string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || s.done[topic] {
		return
	}
	r := s.waiting[topic]
	if r == nil {
		r = &registered{channels: make(map[string]bool)}
		s.waiting[topic] = r
	}
	r.channels[channel] = true
	r.due = time.Now().Add(settleTime)
	if !s.active {
		s.active = true
		s.check.creator.running.Go(s.work)
	}
}

// Unregister leaves the channel among those registered, so that a channel that was deleted at the
// nsqd is not created again.
func (s *session) Unregister(topic, channel string) (pending bool, err error) {
	if channel == "" {
		s.mu.Lock()
		delete(s.done, topic)
		delete(s.waiting, topic)
		s.mu.Unlock()
	}
	return s.Session.Unregister(topic, channel)
}

func (s *session) Close() {
	s.end()
	s.Session.Close()
}

func (s *session) Detach() {
	s.end()
	s.Session.Detach()
}

func (s *session) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	clear(s.waiting)
}

// work looks at topics when they are due, until none waits.
func (s *session) work() {
	for await.Sleep(s.check.creator.ctx, settleTime/10) {
		due, more := s.takeDue(time.Now())
		if !more {
			return
		}
		if len(due) == 0 {
			continue
		}
		if failed := s.create(due); len(failed) > 0 {
			s.putBack(failed)
		}
	}
}

// takeDue removes and returns the topics that are due. It returns false if no topic waits; then work must end.
func (s *session) takeDue(now time.Time) (due map[string]*registered, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) == 0 {
		s.active = false
		return nil, false
	}
	due = make(map[string]*registered)
	for topic, r := range s.waiting {
		if !now.Before(r.due) {
			due[topic] = r
			s.done[topic] = true
			delete(s.waiting, topic)
		}
	}
	return due, true
}

func (s *session) putBack(failed map[string]*registered) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, r := range failed {
		if s.done[topic] && !s.ended { // else the nsqd has deleted the topic, or is gone
			delete(s.done, topic)
			r.due = time.Now().Add(retryTime)
			s.waiting[topic] = r
		}
	}
}

// create creates at the nsqd what the topics lack. It returns those for which that must be tried
// again. After a failure it tries no other topic.
func (s *session) create(topics map[string]*registered) (failed map[string]*registered) {
	ctx, cancel := context.WithTimeout(s.check.creator.ctx, requestTime)
	defer cancel()
	channels, err := s.check.cfg.Registry(ctx)
	if err != nil {
		return topics // the cluster has no leader for now
	}
	for topic, r := range topics {
		lacking := slices.DeleteFunc(channels(topic), func(channel string) bool {
			return r.channels[channel] || strings.HasSuffix(channel, "#ephemeral")
		})
		if len(lacking) > 0 {
			if err := s.createAll(topic, lacking); err != nil {
				s.warn(topic, lacking, err)
				return topics
			}
		}
		delete(topics, topic)
	}
	return nil
}

func (s *session) createAll(topic string, channels []string) error {
	for _, channel := range channels {
		err := s.check.creator.nsqds.CreateChannel(s.check.creator.ctx, s.nsqd, topic, channel)
		var refused *nsqdapi.Error
		if errors.As(err, &refused) && refused.Status == http.StatusNotFound {
			return nil // the topic was deleted there
		}
		if err != nil {
			return err
		}
	}
	s.mu.Lock()
	s.warned = false
	s.mu.Unlock()
	s.check.cfg.Logger.Info("created the channels that an nsqd lacked",
		"nsqd", s.nsqd, "topic", topic, "channels", channels)
	return nil
}

// warn logs a failure, once until a success.
func (s *session) warn(topic string, channels []string, err error) {
	s.mu.Lock()
	warned := s.warned
	s.warned = true
	s.mu.Unlock()
	if !warned && s.check.creator.ctx.Err() == nil {
		s.check.cfg.Logger.Warn("an nsqd lacks channels, and they cannot be created there, so messages miss them: "+
			advice(err)+
			", or create them with nsqadmin", "nsqd", s.nsqd, "topic", topic, "channels", channels, "reason", err)
	}
}

// advice returns what to do about an nsqd that could not be asked.
func advice(err error) string {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "give this replica the CA that signed the nsqd's certificate, in -tls-root-ca-file, or in SSL_CERT_FILE of its environment"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "give the nsqd a certificate that is valid for its -broadcast-address"
	case certs.IsAlert(err):
		return "give this replica a -tls-cert that the nsqd accepts"
	case errors.As(err, new(*nsqdapi.Error)):
		return "see the log of the nsqd"
	}
	return "make its HTTP port reachable from this replica at the nsqd's -broadcast-address"
}
