package tcpproto

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform/pause"
	"github.com/raftlookupd/raftlookupd/internal/listen/connset"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

const (
	// magicTimeout bounds the time from accept until the protocol magic has arrived.
	magicTimeout = 5 * time.Second
	// identifyTimeout bounds the time from accept until IDENTIFY is complete.
	identifyTimeout = 15 * time.Second
	// writeTimeout bounds the time to write one response. It exceeds nsqd's PING interval of 15 s, so
	// that the deadline of an idle connection is renewed before it expires. Each expiry
	// wakes a thread, which would add half to the CPU time of 10,000 idle ones.
	writeTimeout = 20 * time.Second
	// lingerTimeout is how long a client has to read a fatal error and disconnect.
	lingerTimeout = 500 * time.Millisecond
	// closeTimeout is how long Server.Close waits for busy sessions.
	closeTimeout = 5 * time.Second
)

// Session is an identified nsqd in the registry, created by Config.Open. Its methods are called
// from a single goroutine.
type Session interface {
	// Register and Unregister may block for up to the commit timeout. An empty channel means the
	// whole topic.
	//
	// If pending is true, the change is queued but was not committed in time. The client then gets
	// E_PENDING and the connection stays open. A non-nil err means that the change was rejected.
	// For api.ErrLimit the connection stays open. For any other error the connection is closed, so
	// that the nsqd registers again.
	Register(topic, channel string) (pending bool, err error)
	Unregister(topic, channel string) (pending bool, err error)

	// Ping records that the nsqd is alive. It never blocks.
	Ping()

	// Close ends the session after the nsqd has disconnected on its own, and unlists the nsqd
	// immediately. Detach ends the session when this replica may have caused the disconnect, and
	// keeps the nsqd listed because it may reconnect.
	//
	// Neither method blocks. Exactly one of them is called, once, unless Server.Close has been
	// called.
	Close()
	Detach()
}

// Config configures a Server. Open is required.
type Config struct {
	// Open starts a session and must not block. If Open fails, the client gets E_UNAVAILABLE and is
	// disconnected. evict closes the connection, and is non-blocking, idempotent and safe for
	// concurrent use. silence returns for how long the client's machine has sent nothing, as
	// host.PeerSilence does, and is also non-blocking and safe for concurrent use.
	Open func(info fsm.ProducerInfo, evict func(), silence func() time.Duration) (Session, error)

	// Admit, if set, is called for each new connection and must not block. If it returns false, the
	// connection is closed immediately.
	Admit func() bool

	// Paused, if set, reports whether this process was paused at any point since the given time.
	Paused func(since time.Time) bool

	Greeting Greeting
	// Logger may be nil, which disables logging.
	Logger *slog.Logger
	// Metrics may be nil, which disables metrics.
	Metrics prometheus.Registerer

	// Tests override these timeouts. Zero selects the constant with the same name.
	writeTimeout, lingerTimeout, lateResponse time.Duration
}

func (c Config) withDefaults() Config {
	c.writeTimeout = cmp.Or(c.writeTimeout, writeTimeout)
	c.lingerTimeout = cmp.Or(c.lingerTimeout, lingerTimeout)
	c.lateResponse = cmp.Or(c.lateResponse, lateResponse)
	if c.Paused == nil {
		c.Paused = func(time.Time) bool { return false }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Server serves the protocol to any number of nsqds. Create one with New.
type Server struct {
	cfg Config
	log *slog.Logger
	// ok and greeting are framed responses that all connections share, so they must not be
	// modified.
	ok       []byte
	greeting []byte
	metrics  *serverMetrics
	// rejections rate-limits log lines about exceeded limits and misdirected HTTP requests, per
	// client IP.
	rejections logging.Repeats

	// unreachable rate-limits warnings about unreachable broadcast addresses, per nsqd.
	unreachable logging.Repeats

	// running is canceled when Close is called.
	running context.Context
	stop    context.CancelFunc

	listeners connset.Set[net.Listener]
	conns     connset.Set[net.Conn]
}

// Rejection returns the response for a connection that is rejected before it reaches a Server.
func Rejection() []byte {
	return frame(codeUnavailable + " not accepting connections from this address right now")
}

// WrongPort returns the error response for an nsqd that has connected to the wrong port. The nsqd
// logs the response. The argument is the host:port that the nsqd should use instead.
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

		unreachable: logging.Repeats{Every: 24 * time.Hour},

		running: running,
		stop:    stop,
	}
	s.metrics = newMetrics(cfg.Metrics, s.conns.Len)
	return s
}

// Serve accepts connections until Close is called, and then returns nil. Serve closes l before
// returning. Temporary errors, such as running out of file descriptors, are retried with
// exponential backoff. Any other error is returned, and open connections are still served until
// Close.
func (s *Server) Serve(l net.Listener) error {
	l = gate.Retry(l, "TCP", s.log)
	defer func() { _ = l.Close() }()
	if !s.listeners.Add(l) {
		return nil
	}
	defer s.listeners.Remove(l)
	s.log.Info("TCP: listening on " + l.Addr().String())
	for {
		nc, err := l.Accept()
		switch {
		case err == nil:
			s.accept(nc)
		case s.running.Err() != nil:
			return nil
		default:
			return fmt.Errorf("accept connection: %w", err)
		}
	}
}

func (s *Server) accept(nc net.Conn) {
	if s.cfg.Admit != nil && !s.cfg.Admit() {
		s.log.Debug("connection rejected", "client", nc.RemoteAddr().String())
		_ = nc.Close()
		return
	}
	if !s.conns.Add(nc) {
		_ = nc.Close()
		return
	}
	go newConn(s, nc).run()
}

// Close closes the listeners and all connections and waits for their goroutines. It returns
// ErrCloseTimeout if they have not exited within 5 s. Close may be called more than once.
//
// Close does not end any Session. The sessions stay in the registry for the grace period, so
// consumers see no gap while the nsqds move to another replica or this one restarts.
func (s *Server) Close() error {
	s.stop()
	s.listeners.Close()
	s.conns.Close()
	late, cancel := pause.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for _, drained := range []<-chan struct{}{s.listeners.Drained(), s.conns.Drained()} {
		select {
		case <-drained:
		case <-late.Done():
			return fmt.Errorf("close nsqd server: %w", ErrCloseTimeout)
		}
	}
	return nil
}
