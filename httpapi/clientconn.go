package httpapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/bytesize"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
)

// maxLinger is how long a client may keep sending a request that was rejected.
const maxLinger = 5 * time.Minute

// stockHeaderTooLarge is what net/http writes, in one call, when a header exceeds MaxHeaderBytes.
var stockHeaderTooLarge = []byte("HTTP/1.1 431 Request Header Fields Too Large\r\n" +
	"Content-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n431 Request Header Fields Too Large")

// clientListener wraps each connection in a clientConn.
type clientListener struct {
	net.Listener
	server *Server
}

// Accept implements net.Listener.
func (l clientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &clientConn{Conn: conn, server: l.server}
	if secure, ok := conn.(*tls.Conn); ok {
		return tlsClientConn{clientConn: c, secure: secure}, nil
	}
	return c, nil
}

// connKey is the key of the *clientConn in a request's context.
type connKey struct{}

func withClientConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, clientConnOf(conn))
}

// connOf returns the connection of a request, or nil if no clientListener has accepted it.
func connOf(r *http.Request) *clientConn {
	c, _ := r.Context().Value(connKey{}).(*clientConn)
	return c
}

// clientConnOf returns the clientConn of a connection that a clientListener has accepted.
func clientConnOf(conn net.Conn) *clientConn {
	if secure, ok := conn.(tlsClientConn); ok {
		return secure.clientConn
	}
	c, _ := conn.(*clientConn)
	return c
}

// connPhase is the progress of a connection's current request.
type connPhase = int32

const (
	// phaseIdle means that no byte of a request has arrived.
	phaseIdle connPhase = iota
	// phaseHeader means that part of the header has arrived.
	phaseHeader
	// phaseHandling means that the header is complete.
	phaseHandling
	// phaseRejected means that clientConn has responded itself.
	phaseRejected
)

// clientConn ensures that a client learns which limit it has exceeded. net/http has no hooks for
// this, and falls short in three ways. net/http closes the connection without a response after a
// header timeout, its 431 response does not name the limit, and it resets the connection if the
// client is still sending.
type clientConn struct {
	net.Conn
	server *Server
	phase  atomic.Int32
	// hasUnreadInput is set if the client may still be sending its request although the response
	// has been written.
	hasUnreadInput atomic.Bool
	// idleSince is when the connection was accepted or finished its last request.
	idleSince time.Time
	// isIdle is set while conns.idle counts the connection.
	isIdle bool
	// sentAhead is how many bytes of the next Write sendAhead has already sent.
	sentAhead atomic.Int32
	// inserted holds the header lines for the response that the next Write begins, or nil.
	inserted atomic.Pointer[[]byte]
}

// onState follows net/http's view of the connection.
func (c *clientConn) onState(state http.ConnState) {
	if state == http.StateNew || state == http.StateIdle {
		c.idleSince = time.Now()
	}
	if c.isIdle {
		c.server.conns.idle.Add(-1)
	}
	if c.isIdle = state == http.StateIdle; c.isIdle {
		c.server.conns.idle.Add(1)
	}
	switch state {
	case http.StateActive:
		if c.phase.Load() != phaseRejected {
			c.phase.Store(phaseHandling)
		}
	case http.StateIdle:
		c.phase.Store(phaseIdle)
		c.hasUnreadInput.Store(false)
	}
}

// Read implements net.Conn.
func (c *clientConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.phase.CompareAndSwap(phaseIdle, phaseHeader)
	}
	if err != nil && c.phase.Load() == phaseHeader && errors.Is(err, os.ErrDeadlineExceeded) {
		c.reject(http.StatusRequestTimeout, "REQUEST_TIMEOUT",
			"the request line and header did not arrive within the limit of "+c.server.cfg.ReadHeaderTimeout.String())
	}
	return n, err
}

// Write implements net.Conn.
func (c *clientConn) Write(p []byte) (int, error) {
	if bytes.Equal(p, stockHeaderTooLarge) {
		c.reject(http.StatusRequestHeaderFieldsTooLarge, "HEADER_TOO_LARGE",
			"the request line and header exceed the limit of "+bytesize.Format(int64(c.server.cfg.MaxHeaderBytes)))
	}
	if c.phase.Load() == phaseRejected {
		return len(p), nil
	}
	if lines := c.inserted.Swap(nil); lines != nil {
		defer headerBuffers.Put(lines)
		return c.writeInserting(p, lines)
	}
	if sent := int(c.sentAhead.Swap(0)); sent > 0 {
		n, err := c.Conn.Write(p[sent:])
		return sent + n, err
	}
	return c.Conn.Write(p)
}

var headerBuffers = sync.Pool{New: func() any { return new([]byte) }}

// insertHeader adds header lines to the response that the handler is about to write.
func (c *clientConn) insertHeader(appendLines func([]byte) []byte) {
	lines := headerBuffers.Get().(*[]byte)
	*lines = appendLines((*lines)[:0])
	c.inserted.Store(lines)
}

// writeInserting writes the beginning of a response, with the lines in a buffer after its status line. That
// beginning is at most the 4 KiB that net/http buffers.
func (c *clientConn) writeInserting(p []byte, buffer *[]byte) (int, error) {
	status, lines := bytes.IndexByte(p, '\n')+1, len(*buffer)
	*buffer = append(append(append(*buffer, p[:status]...), *buffer...), p[status:]...)
	if _, err := c.Conn.Write((*buffer)[lines:]); err != nil {
		return 0, err
	}
	return len(p), nil
}

// responseStart is how every response begins.
const responseStart = "HTTP/"

// sendAhead sends the next byte of responseStart ahead of the response. Unlike an interim response, this
// probe suits HTTP/1.0, and the client receives the same bytes as without it. A request is probed at most
// twice, and never concurrently.
func (c *clientConn) sendAhead() error {
	_ = c.SetWriteDeadline(time.Now().Add(c.server.cfg.WriteTimeout))
	sent := c.sentAhead.Add(1)
	_, err := io.WriteString(c.Conn, responseStart[sent-1:sent])
	return err
}

// reject sends the connection's last response. The response is plain text, because the request may
// be for a listing such as /lookup; see response.forClient.
func (c *clientConn) reject(code int, message, reason string) {
	c.phase.Store(phaseRejected)
	c.hasUnreadInput.Store(true)
	body := message + ": " + reason
	_ = c.SetWriteDeadline(time.Now().Add(c.server.cfg.WriteTimeout))
	_, _ = fmt.Fprintf(c.Conn, "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\n"+
		"Cache-Control: no-store\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s",
		code, http.StatusText(code), len(body), body)
}

// CloseWrite closes the sending side, so that the client can read the last response.
func (c *clientConn) CloseWrite() error { return gate.CloseWrite(c.Conn) }

// Close implements net.Conn. If the client may still be sending, Close first discards its input.
// With unread input, the kernel would reset the connection, and a client that reads only after it
// has sent everything would never see the response (RFC 9112, 9.6).
func (c *clientConn) Close() error {
	if lingering := &c.server.conns.lingering; c.hasUnreadInput.Swap(false) && lingering.Add(c.Conn) {
		defer lingering.Remove(c.Conn)
		c.linger()
	}
	return c.Conn.Close()
}

// linger discards input until the client closes the connection, takes longer than LingerTimeout for a
// bodyChunk, or has been sending for maxLinger.
func (c *clientConn) linger() {
	_ = c.CloseWrite()
	for began := time.Now(); time.Since(began) < maxLinger; {
		_ = c.SetReadDeadline(time.Now().Add(c.server.cfg.LingerTimeout))
		if _, err := io.CopyN(io.Discard, c.Conn, bodyChunk); err != nil {
			return
		}
	}
}

// tlsClientConn is a clientConn from which net/http can fill in Request.TLS.
type tlsClientConn struct {
	*clientConn
	secure *tls.Conn
}

// ConnectionState returns the result of the TLS handshake, and first runs the handshake if the
// listener has not done so. net/http calls this method once, before the first Read. If the
// handshake failed, that Read returns the error.
func (c tlsClientConn) ConnectionState() tls.ConnectionState {
	ctx, cancel := context.WithTimeout(context.Background(), c.server.cfg.ReadHeaderTimeout)
	defer cancel()
	_ = c.secure.HandshakeContext(ctx)
	return c.secure.ConnectionState()
}
