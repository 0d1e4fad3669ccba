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

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

const (
	// settleTime is how long to wait after an nsqd's last REGISTER for a topic before comparing the
	// topic's channels with the registry. An nsqd registers channels one at a time and waits at
	// most a second for each response, so a second without a REGISTER means that it has finished.
	settleTime = time.Second
	// retryTime is the delay before retrying a failed request to an nsqd.
	retryTime = 15 * time.Second
	// requestTime is the timeout of a request to an nsqd.
	requestTime = 5 * time.Second
)

// Session is an nsqd's connection. It has the same methods as tcpproto.Session.
type Session interface {
	Register(topic, channel string) (pending bool, err error)
	Unregister(topic, channel string) (pending bool, err error)
	Ping()
	Close()
	Detach()
}

// creator holds the state that all sessions share.
type creator struct {
	// ctx bounds the background requests to nsqds.
	ctx     context.Context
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

// Watch wraps the session of the nsqd with the given HTTP address. When the nsqd registers a topic,
// the wrapper finds the topic's channels that are in the registry but not on the nsqd, and creates
// them on the nsqd. This happens once per topic and session. Every replica connected to the nsqd
// sends the same requests, which is harmless because they are idempotent. Without Config.Registry,
// Watch returns the session unwrapped.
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

// session records what an nsqd registers.
type session struct {
	Session
	check *Check
	nsqd  string

	mu sync.Mutex
	// done holds the topics that have been checked.
	done map[string]bool
	// waiting holds the topics that are still to be checked.
	waiting map[string]*registered
	// active is set while the work method is running.
	active bool
	ended  bool
	// warned is set if a failure has been logged since the last success.
	warned bool
}

// registered holds the channels that the nsqd has registered for one topic.
type registered struct {
	channels map[string]bool
	// due is when to compare the channels with the registry.
	due time.Time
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

// Unregister forwards the call to the wrapped session. It keeps the channel in the list of
// registered channels, because otherwise a channel that was deleted on the nsqd would look missing
// and be created again.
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

// work checks each topic when the topic is due, and returns when no topic is waiting.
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

// takeDue removes and returns the topics that are due. If no topic is waiting, takeDue returns
// false, and the work method must then exit.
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
		// Do not retry if the nsqd has deleted the topic or disconnected meanwhile.
		if s.done[topic] && !s.ended {
			delete(s.done, topic)
			r.due = time.Now().Add(retryTime)
			s.waiting[topic] = r
		}
	}
}

// create creates the missing channels of the topics on the nsqd. It stops at the first failure, and
// returns the topics that must be retried.
func (s *session) create(topics map[string]*registered) (failed map[string]*registered) {
	ctx, cancel := context.WithTimeout(s.check.creator.ctx, requestTime)
	defer cancel()
	channels, err := s.check.cfg.Registry(ctx)
	if err != nil {
		return topics // The cluster has no leader at the moment.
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
		if rejected, ok := errors.AsType[*nsqdapi.Error](err); ok && rejected.Status == http.StatusNotFound {
			return nil // The topic was deleted on the nsqd.
		}
		if err != nil {
			return err
		}
	}
	s.mu.Lock()
	s.warned = false
	s.mu.Unlock()
	s.check.cfg.Logger.Info("created missing channels on an nsqd",
		"nsqd", s.nsqd, "topic", topic, "channels", channels)
	return nil
}

// warn logs a failure, unless one has been logged since the last success.
func (s *session) warn(topic string, channels []string, err error) {
	s.mu.Lock()
	warned := s.warned
	s.warned = true
	s.mu.Unlock()
	if !warned && s.check.creator.ctx.Err() == nil {
		s.check.cfg.Logger.Warn("cannot create missing channels on an nsqd, so they do not receive messages: "+
			advice(err)+
			", or create them with nsqadmin", "nsqd", s.nsqd, "topic", topic, "channels", channels, "reason", err)
	}
}

// advice tells the operator how to fix a failed request to an nsqd.
func advice(err error) string {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "give this replica the CA that signed the nsqd's certificate, in SSL_CERT_FILE of its environment"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "give the nsqd a certificate that is valid for its -broadcast-address"
	case certs.IsAlert(err):
		return "give this replica a -tls-cert that the nsqd accepts"
	case errors.As(err, new(*nsqdapi.Error)):
		return "see the log of the nsqd"
	}
	return "make its HTTP port reachable from this replica at the nsqd's -broadcast-address"
}
