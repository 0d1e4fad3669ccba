package rpc

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
)

// serverTimeout bounds reading a request and writing its response. Every handler finishes well
// within this time.
const serverTimeout = 10 * time.Second

// Server serves the HTTP calls of other replicas.
type Server struct {
	queue *connQueue
	http  *http.Server
	done  chan struct{}
}

// NewServer returns a Server that runs h for the connections passed to ServeConn. The caller must call
// Close.
func NewServer(h http.Handler, table *peers.Table, log *slog.Logger) *Server {
	s := &Server{
		queue: &connQueue{conns: make(chan net.Conn), closed: make(chan struct{})},
		http: &http.Server{
			Handler:           h,
			ConnContext:       withCaller,
			ReadHeaderTimeout: table.ScaleTimeout(port.HandshakeTimeout),
			IdleTimeout:       time.Minute,
			MaxHeaderBytes:    16 << 10,
			ReadTimeout:       serverTimeout,
			WriteTimeout:      serverTimeout,
			ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		},
		done: make(chan struct{}),
	}
	go func() {
		defer close(s.done)
		// Serve returns only when the queue is closed.
		_ = s.http.Serve(s.queue)
	}()
	return s
}

// ServeConn is the port.Handler for port.KindCall.
func (s *Server) ServeConn(c net.Conn, _ port.Peer) {
	select {
	case s.queue.conns <- c:
	case <-s.queue.closed:
		_ = c.Close()
	}
}

// Close closes the Server's connections, and any that arrive later. Close does not wait for
// handlers.
func (s *Server) Close() {
	_ = s.queue.Close()
	_ = s.http.Close()
	<-s.done
}

type callerKey struct{}

func withCaller(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, callerKey{}, port.RemoteOf(c))
}

// callerOf returns the replica that sent the request whose context is ctx.
func callerOf(ctx context.Context) port.Remote {
	caller, _ := ctx.Value(callerKey{}).(port.Remote)
	return caller
}

// Trusts reports whether the sender of the request whose context is ctx may act as a member. See
// port.Port.Trusts.
func Trusts(ctx context.Context, p *port.Port) bool { return p.Trusts(callerOf(ctx)) }

// IsAnonymous reports whether the sender of the request whose context is ctx has shown neither a key of the
// cluster nor a certificate.
func IsAnonymous(ctx context.Context) bool {
	caller := callerOf(ctx)
	return !caller.Authenticated && !caller.Encrypted
}

// MembersOnly wraps h in a handler that responds with 403 unless p trusts the caller.
func MembersOnly(p *port.Port, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !Trusts(r.Context(), p) {
			http.Error(w, port.ErrUnauthenticated.Error(), http.StatusForbidden)
			return
		}
		h(w, r)
	}
}

// connQueue is the net.Listener through which ServeConn feeds the http.Server.
type connQueue struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// Accept implements net.Listener.
func (q *connQueue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (q *connQueue) Close() error {
	q.once.Do(func() { close(q.closed) })
	return nil
}

// Addr implements net.Listener. A queue has no address of its own.
func (*connQueue) Addr() net.Addr { return new(net.TCPAddr) }
