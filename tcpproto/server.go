package tcpproto

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/listen/connset"
	"github.com/raftlookupd/raftlookupd/internal/logging"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

const (
	magicTimeout    = 5 * time.Second        // from accept to the protocol magic
	identifyTimeout = 15 * time.Second       // from accept to the end of IDENTIFY
	writeTimeout    = 5 * time.Second        // for one answer to a client that does not read
	lingerTimeout   = 500 * time.Millisecond // for a client to read a fatal answer and close the connection
	closeTimeout    = 5 * time.Second        // how long Server.Close waits for busy sessions

	firstAcceptDelay = 5 * time.Millisecond
	maxAcceptDelay   = time.Second
)

// Session is one identified nsqd in the registry. Config.Open creates it. Only one goroutine calls its methods.
type Session interface {
	// Register and Unregister may block for the commit timeout. An empty channel means the topic.
	//
	// pending says that the change is queued but was not committed in time. The client is answered
	// E_PENDING, and the connection stays open. err says that the change was refused. The connection then ends,
	// so that the nsqd registers again.
	Register(topic, channel string) (pending bool, err error)
	Unregister(topic, channel string) (pending bool, err error)

	// Ping records that the nsqd is alive. It never blocks.
	Ping()

	// Close ends the session because the nsqd has closed the connection by itself. The nsqd is unlisted at once.
	// Detach ends it because this replica may have caused the end. The nsqd stays listed, because it may be alive
	// and reconnect.
	//
	// Neither blocks. Exactly one of the two is called, once, except after Server.Close, which calls neither.
	Close()
	Detach()
}

// Config configures a Server. Open is required.
type Config struct {
	// Open begins a session. It must not block. After an error the client is answered E_UNAVAILABLE and the
	// connection ends. evict closes the connection. It never blocks, and any goroutine may call it at any time,
	// more than once.
	Open func(info fsm.ProducerInfo, evict func()) (Session, error)

	// Admit, if set, is called for each new connection. It must not block. If it returns false, the connection is
	// closed at once.
	Admit func() bool

	// Paused, if set, reports whether this process was paused at any time from since until now.
	Paused func(since time.Time) bool

	Greeting Greeting
	Logger   *slog.Logger          // nil: no log
	Metrics  prometheus.Registerer // gets the metrics of the Server; nil for none

	// For tests; 0 means the constant of that name.
	writeTimeout, lingerTimeout, lateAnswer time.Duration
}

func (c Config) withDefaults() Config {
	c.writeTimeout = cmp.Or(c.writeTimeout, writeTimeout)
	c.lingerTimeout = cmp.Or(c.lingerTimeout, lingerTimeout)
	c.lateAnswer = cmp.Or(c.lateAnswer, lateAnswer)
	if c.Paused == nil {
		c.Paused = func(time.Time) bool { return false }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Server speaks the protocol with any number of nsqds. Make it with New.
type Server struct {
	cfg      Config
	log      *slog.Logger
	ok       []byte // framed; all connections share it, and none modifies it
	greeting []byte // likewise
	metrics  *serverMetrics
	// lines about registrations beyond a limit, and about HTTP requests, by the client's IP address
	refusals logging.Repeats

	unreachable logging.Repeats // lines about nsqds that consumers cannot reach, by nsqd

	running context.Context // ends when Close begins
	stop    context.CancelFunc

	listeners connset.Set[net.Listener]
	conns     connset.Set[net.Conn]
}

// Refusal returns the answer to a connection that is closed before a Server gets it.
func Refusal() []byte {
	return frame(codeUnavailable + " no connection is accepted from this address now")
}

// WrongPort returns the answer to an nsqd that has connected to another port. right is the address
// (host:port) for nsqds. nsqd logs the text.
func WrongPort(right string) []byte {
	return frame(codeBadProtocol + " nsqds must connect to " + right)
}

// New returns a Server. It starts no goroutine.
func New(cfg Config) *Server {
	cfg = cfg.withDefaults()
	running, stop := context.WithCancel(context.Background())
	s := &Server{
		cfg:      cfg,
		log:      cfg.Logger,
		ok:       frame("OK"),
		greeting: cfg.Greeting.frame(),
		refusals: logging.Repeats{Every: logging.RepeatEvery},

		unreachable: logging.Repeats{Every: 24 * time.Hour},

		running: running,
		stop:    stop,
	}
	s.metrics = newMetrics(cfg.Metrics, s.conns.Len)
	return s
}

// Serve accepts connections until Close, and then returns nil. It owns l and closes it. After a temporary error, such
// as a lack of file descriptors, it tries again with a growing delay. Any other error it returns. Open connections
// are served until Close.
func (s *Server) Serve(l net.Listener) error {
	defer func() { _ = l.Close() }()
	if !s.listeners.Add(l) {
		return nil
	}
	defer s.listeners.Remove(l)
	s.log.Info("TCP: listening on " + l.Addr().String())
	var delay time.Duration
	for {
		nc, err := l.Accept()
		switch {
		case err == nil:
			delay = 0
			s.accept(nc)
		case s.running.Err() != nil:
			return nil
		case isTemporary(err):
			delay = min(max(2*delay, firstAcceptDelay), maxAcceptDelay)
			s.log.Warn("accept failed, trying again", "error", err, "delay", delay)
			await.Sleep(s.running, delay)
		default:
			return fmt.Errorf("accept connection: %w", err)
		}
	}
}

// isTemporary reports whether accepting may succeed again after the error.
func isTemporary(err error) bool {
	var t interface{ Temporary() bool }
	if errors.As(err, &t) && t.Temporary() {
		return true
	}
	return platform.IsShortage(err)
}

func (s *Server) accept(nc net.Conn) {
	if s.cfg.Admit != nil && !s.cfg.Admit() {
		s.log.Debug("not admitted", "client", nc.RemoteAddr().String())
		_ = nc.Close()
		return
	}
	if !s.conns.Add(nc) {
		_ = nc.Close()
		return
	}
	go newConn(s, nc).run()
}

// Close closes the listeners and every connection, and waits for all goroutines. It returns ErrCloseTimeout if they
// have not ended within 5 s. It may be called more than once.
//
// It closes no Session. The sessions stay in the registry for the replica's grace period. So consumers see no gap
// while the nsqds connect to another replica or this one restarts.
func (s *Server) Close() error {
	s.stop()
	s.listeners.Close()
	s.conns.Close()
	t := time.NewTimer(closeTimeout)
	defer t.Stop()
	for _, drained := range []<-chan struct{}{s.listeners.Drained(), s.conns.Drained()} {
		select {
		case <-drained:
		case <-t.C:
			return fmt.Errorf("close nsqd server: %w", ErrCloseTimeout)
		}
	}
	return nil
}
