// Package wrongport answers clients that have connected to the port of another protocol. Each gets an answer in its own
// protocol, so that it shows its operator the right address. It starts no goroutine.
package wrongport

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
)

const (
	// answerTimeout bounds the time to send the answer, and again the time in which the client may read it.
	answerTimeout = 500 * time.Millisecond
	// unread is the most that is read and discarded after an answer, in bytes.
	unread = 1 << 20
)

// Code is the message of the answer to HTTP requests.
const Code = "WRONG_PORT"

// IsHTTP reports whether a client that has sent these four bytes first speaks HTTP.
func IsHTTP(first []byte) bool {
	return slices.Contains([]string{"GET ", "POST", "HEAD", "PUT ", "DELE", "OPTI", "PATC", "CONN", "TRAC"},
		string(first))
}

// ToHTTP returns a whole HTTP response with the reason for people. nsqadmin and consumers log its body.
func ToHTTP(reason string) []byte {
	body, _ := json.Marshal(struct { // strings always marshal
		Message string `json:"message"`
		Reason  string `json:"reason"`
	}{Code, reason})
	return fmt.Appendf(nil,
		"HTTP/1.1 400 Bad Request\r\nContent-Type: application/json; charset=utf-8\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s",
		len(body), body)
}

// HTTP returns a listener for an HTTP server. It gives nsqds the answer and closes their
// connections, each with a line in the log that says reason. All other connections work as those of
// l.
func HTTP(l net.Listener, answer []byte, reason string, refusals *gate.Refusals) net.Listener {
	return &listener{l, answer, reason, refusals}
}

type listener struct {
	net.Listener
	answer   []byte
	reason   string
	refusals *gate.Refusals
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, listener: l}, nil
}

// conn looks at the first byte that it reads.
type conn struct {
	net.Conn
	listener *listener // nil once something was read
}

// Read implements net.Conn. It returns io.EOF for an nsqd, whose protocol begins with a space. No
// HTTP request and no TLS handshake does.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n == 0 || c.listener == nil {
		return n, err
	}
	l := c.listener
	c.listener = nil
	if b[0] != ' ' {
		return n, err
	}
	l.refusals.Add(c.RemoteAddr(), "wrong-port", l.reason)
	_ = c.SetWriteDeadline(time.Now().Add(answerTimeout))
	if _, err := c.Write(l.answer); err == nil && c.CloseWrite() == nil {
		// Closing a socket with unread bytes resets the connection, and the nsqd may receive that before the answer.
		_ = c.SetReadDeadline(time.Now().Add(answerTimeout))
		_, _ = io.CopyN(io.Discard, c.Conn, unread)
	}
	return 0, io.EOF
}

// CloseWrite closes the sending side, so that the client can read the last answer.
func (c *conn) CloseWrite() error { return gate.CloseWrite(c.Conn) }

// NetConn returns the connection of the socket, as that of tls.Conn does.
func (c *conn) NetConn() net.Conn { return c.Conn }
