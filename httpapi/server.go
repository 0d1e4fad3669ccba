package httpapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/raftlookupd/raftlookupd/internal/metrics"
	"github.com/raftlookupd/raftlookupd/internal/networks"
)

// ErrStuck means that handlers still run although their connections are closed and their contexts canceled.
var ErrStuck = errors.New("HTTP handlers did not stop")

// Server serves the HTTP API. Make one with New.
type Server struct {
	// Networks decides how each client sees nsqds. To use a networks file, set it before Serve.
	Networks *networks.File
	// CAFile is the file with which clients on this machine trust its certificate, nil or "" if
	// they need none. The status page adds it to commands.
	CAFile atomic.Pointer[string]

	cfg     Config
	log     *slog.Logger
	info    []byte // the body of /info
	handler http.Handler
	http    *http.Server
	conns   conns
	metrics *metrics.HTTP
	base    context.Context    // of every request
	cancel  context.CancelFunc // ends it
	// stopping is closed when Close begins, so that waiting reads and streams end.
	stopping chan struct{}

	// buffered and applying bound the memory of all large requests together.
	buffered bodyBudget
	applying *semaphore.Weighted

	closing  sync.Once
	closeErr error
}

// New returns a Server. It starts nothing.
func New(cfg Config) *Server {
	cfg = cfg.withDefaults()
	base, cancel := context.WithCancel(context.Background())
	s := &Server{
		base:   base,
		cfg:    cfg,
		log:    cfg.Logger,
		info:   encodeKnown(cfg.Info),
		cancel: cancel,

		Networks: &networks.File{},
		stopping: make(chan struct{}),
		applying: semaphore.NewWeighted(maxApplying),
	}
	s.metrics = newMetrics(cfg.Metrics)
	s.handler = s.newRouter()
	if cfg.TLSRequired {
		s.handler = requireTLS(s.handler, cfg.Channels)
	} else if cfg.OnPlainRequest != nil {
		s.handler = reportPlain(s.handler, cfg.OnPlainRequest)
	}
	s.handler = s.guard(s.handler) // around everything, because redirected requests have bodies too
	s.http = &http.Server{
		Handler:           s.handler,
		ReadHeaderTimeout: cfg.ReadHeaderTimeout,
		WriteTimeout:      cfg.WriteTimeout,
		IdleTimeout:       cfg.IdleTimeout,
		MaxHeaderBytes:    cfg.MaxHeaderBytes,
		ConnState:         s.onConnState,
		ConnContext:       withClientConn,
		BaseContext:       func(net.Listener) context.Context { return base },
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelWarn),
	}
	return s
}

func (s *Server) onConnState(conn net.Conn, state http.ConnState) {
	clientConnOf(conn).onState(state)
	s.conns.onState(conn, state)
}

// Serve answers requests on the connections that l accepts. It blocks, and returns nil after Close. It closes l. It may
// be called for several listeners.
func (s *Server) Serve(l net.Listener) error {
	s.log.Info("HTTP: listening on " + l.Addr().String())
	defer s.log.Info("HTTP: closing " + l.Addr().String())
	if err := s.http.Serve(clientListener{Listener: l, server: s}); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	return nil
}

// Close stops the server. It closes the listeners and the connections without a request, and lets requests in progress
// finish until ctx ends. Then it closes their connections and cancels their contexts.
//
// Close returns when the goroutines of all connections have ended. If some have not within StopTimeout, it returns
// ErrStuck. A second call waits for the first and returns the same.
func (s *Server) Close(ctx context.Context) error {
	s.closing.Do(func() { s.closeErr = s.stop(ctx) })
	return s.closeErr
}

func (s *Server) stop(ctx context.Context) error {
	close(s.stopping)
	s.conns.lingering.Close()
	s.conns.unused.Close()
	err := s.http.Shutdown(ctx) // whatever it returns, nothing accepts any more
	s.conns.finish(ctx)
	s.cancel()
	if err != nil {
		s.log.Warn("HTTP: cutting the requests that have not finished", "reason", err)
		_ = s.http.Close() // its error is about the listeners, which Shutdown has closed
	}
	if n := s.conns.cut(s.cfg.StopTimeout); n > 0 {
		return fmt.Errorf("close HTTP server: %d connections: %w", n, ErrStuck)
	}
	return nil
}

// guard applies what holds for every request: the default Cache-Control, and the limits of its body.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			w.Header()[headerCacheControl] = noStore
		}
		if r.Body == nil || r.Body == http.NoBody {
			next.ServeHTTP(w, r)
			return
		}
		s.serveWithBody(next, w, r)
	})
}

// renewWrite starts the WriteTimeout again, for an answer that took long to make.
func (s *Server) renewWrite(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(s.cfg.WriteTimeout))
}
