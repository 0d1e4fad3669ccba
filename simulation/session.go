package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

const (
	// nsqdTimeout is how long nsqd waits for a connection or a response.
	nsqdTimeout = time.Second

	nsqdTCPPort  = 4150
	nsqdHTTPPort = 4151
)

// Session is one connection of an nsqd to a replica. It sends only what it is told to, so a test controls every
// command. Use Nsqd for a client that reconnects and pings by itself. A Session is not safe for concurrent use.
type Session struct {
	conn nsqdconn.Conn
	// response is the last response.
	response string
}

// rejection is an error response, such as E_PENDING.
type rejection string

func (r rejection) Error() string { return string(r) }

// Identify connects from h to a replica's TCP address, and identifies as an nsqd whose broadcast address is h's
// hostname.
func Identify(ctx context.Context, h host.Host, address string) (*Session, error) {
	ctx, cancel := context.WithTimeout(ctx, nsqdTimeout)
	defer cancel()
	conn, err := h.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	s := &Session{conn: nsqdconn.Conn{Conn: conn, Timeout: nsqdTimeout}}
	if err := s.exchange(nsqdconn.Handshake(nsqdconn.Identity(h.Hostname(), nsqdTCPPort, nsqdHTTPPort))); err != nil {
		s.Close()
		return nil, fmt.Errorf("IDENTIFY at %s: %w", address, err)
	}
	return s, nil
}

// Command sends a command such as "REGISTER orders archive" or "PING", and waits for the response for as long as
// nsqd would. After an error the session must be closed.
func (s *Session) Command(command string) error {
	if err := s.exchange(command + "\n"); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return nil
}

// exchange sends a request and reads the response. It turns an error response into an error.
func (s *Session) exchange(request string) (err error) {
	if s.response, err = s.conn.Exchange(request); err != nil {
		return err
	}
	if strings.HasPrefix(s.response, "E_") {
		return rejection(s.response)
	}
	return nil
}

// peer returns the IP address that the session is connected to.
func (s *Session) peer() netip.Addr {
	return s.conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
}

// Disconnected reports whether the replica has closed or reset the connection.
func (s *Session) Disconnected() bool {
	_ = s.conn.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := io.Copy(io.Discard, s.conn)
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// Close closes the connection, as an nsqd does when it exits.
func (s *Session) Close() { _ = s.conn.Close() }

// Reset aborts the connection, so that the replica sees a network error instead of a clean close.
func (s *Session) Reset() {
	_ = s.conn.Conn.(host.TCPConn).SetLinger(0)
	s.Close()
}
