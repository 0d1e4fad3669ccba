package port

import (
	"errors"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/listen/dualport"
)

// acceptRetryDelay is the pause after Accept fails, for example for lack of file descriptors.
const acceptRetryDelay = 50 * time.Millisecond

// newListener adds the limit on pending handshakes and, if configured, TLS to cfg.Listener. The limit
// sits below TLS so that it covers TLS handshakes too.
func newListener(cfg Config) net.Listener {
	limited := &pendingListener{cfg.Listener, &flow.Limiter{Max: maxPending}}
	if cfg.TLS == nil {
		return limited
	}
	return dualport.New(limited, dualport.Config{
		Name:      "cluster port",
		TLS:       cfg.TLS.Server(),
		TLSOnly:   cfg.TLS.Required,
		Timeout:   cfg.Peers.ScaleTimeout(HandshakeTimeout),
		Logger:    cfg.Log,
		FlagNames: certs.ForReplicas,
		Counters:  cfg.TLS.Counters,
	})
}

// acceptLoop accepts connections until the listener is closed.
func (p *Port) acceptLoop() {
	for {
		c, err := p.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			if left, ok := p.repeats.Pass(time.Now(), "accept"); ok {
				p.Log.Warn("cluster port: accept failed", "error", err, "left_out", left)
			}
			time.Sleep(acceptRetryDelay)
			continue
		}
		p.wg.Go(func() { p.accept(c) })
	}
}

// pendingListener bounds the number of connections that have not finished their handshake.
type pendingListener struct {
	net.Listener
	limiter *flow.Limiter
}

// Accept implements net.Listener.
func (l *pendingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.limiter.Admit(c, ""), nil
}

// errTooManyPending means that a connection was closed during its handshake to make room for a
// newer one.
var errTooManyPending = errors.New("too many pending handshakes")

// accept runs the handshake and then the handler of an inbound connection.
func (p *Port) accept(raw net.Conn) {
	pending, _ := layerOf[*flow.LimitedConn](raw)
	c, ok := p.track(raw, false)
	if !ok {
		pending.Release()
		return
	}
	req, err := p.acceptHandshake(c)
	if !pending.Release() {
		err = errTooManyPending
	}
	if err != nil {
		p.logRejected(raw.RemoteAddr(), req.from.ID, err)
		_ = c.Close()
		return
	}
	// A probe is not authenticated, so it succeeds even between replicas that reject each other. If it
	// counted as a connection, it would hide for how long their calls have been failing. A dialer
	// without a name is waiting for its disk, and must go on counting as down.
	if req.kind != kindProbe && req.hello.Name != "" {
		p.noteConnection(req.from.ID)
	}
	p.dispatch(c, req)
}

// dispatch runs the handler for a connection, or closes the connection if there is none.
func (p *Port) dispatch(c net.Conn, req request) {
	var handle Handler
	switch req.kind {
	case KindRaft:
		handle = p.served().Raft
	case KindJournal:
		c = p.journals.Admit(c, req.from.ID)
		handle = p.served().Journal
	case KindCall:
		c = p.calls.Admit(c, req.from.ID)
		select {
		case <-p.serving:
			handle = p.handlers.Call
		// If startup fails, Serve is never called.
		case <-p.running.Done():
		}
	}
	if handle == nil {
		_ = c.Close()
		return
	}
	handle(c, req.from)
}

// logRejected logs the first rejected connection from each source, and then one summary per minute.
// Connections that sent nothing are not logged. Rejections for an outdated data path are skipped
// too, because checkHistory has already logged them.
func (p *Port) logRejected(from net.Addr, id string, err error) {
	if errors.As(err, new(*historyError)) || errors.Is(err, errSilent) {
		return
	}
	host, _, _ := net.SplitHostPort(from.String())
	left, ok := p.repeats.Pass(time.Now(), host+" "+id)
	if !ok {
		return
	}
	if left > 0 {
		p.Log.Warn("cluster port: rejected more connections", "from", host, "count", left+1, "newest_error", err)
		return
	}
	p.Log.Warn("cluster port: rejected a connection", "from", from.String(), "error", err)
}
