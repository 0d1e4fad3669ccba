package simulation

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/host"
)

const (
	// nsqdTimeout is how long nsqd waits for a connection or a response.
	nsqdTimeout = time.Second
	// maxResponse bounds a response on the TCP protocol.
	maxResponse = 1 << 20

	nsqdTCPPort  = 4150
	nsqdHTTPPort = 4151
)

// Session is one connection of an nsqd to a replica. It sends only what it is told to, so a test controls every
// command. Use Nsqd for a client that reconnects and pings by itself. A Session is not safe for concurrent use.
type Session struct {
	conn net.Conn
}

// Identify connects from h to a replica's TCP address, and identifies as an nsqd whose broadcast address is h's
// hostname.
func Identify(ctx context.Context, h host.Host, address string) (*Session, error) {
	ctx, cancel := context.WithTimeout(ctx, nsqdTimeout)
	defer cancel()
	conn, err := h.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	s := &Session{conn: conn}
	body, err := json.Marshal(map[string]any{
		"broadcast_address": h.Hostname(),
		"hostname":          h.Hostname(),
		"tcp_port":          nsqdTCPPort,
		"http_port":         nsqdHTTPPort,
		"version":           "1.3.0",
	})
	if err == nil {
		request := binary.BigEndian.AppendUint32([]byte("  V1IDENTIFY\n"), uint32(len(body)))
		err = s.exchange(append(request, body...))
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("IDENTIFY at %s: %w", address, err)
	}
	return s, nil
}

// Command sends a command such as "REGISTER orders archive" or "PING", and waits for the response for as long as
// nsqd would. After an error the session must be closed.
func (s *Session) Command(command string) error {
	if err := s.exchange([]byte(command + "\n")); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return nil
}

// exchange sends a request and reads the response. It turns an error response into an error.
func (s *Session) exchange(request []byte) error {
	_ = s.conn.SetDeadline(time.Now().Add(nsqdTimeout))
	if _, err := s.conn.Write(request); err != nil {
		return err
	}
	var size uint32
	if err := binary.Read(s.conn, binary.BigEndian, &size); err != nil {
		return err
	}
	if size > maxResponse {
		return fmt.Errorf("response of %d bytes", size)
	}
	response := make([]byte, size)
	if _, err := io.ReadFull(s.conn, response); err != nil {
		return err
	}
	if strings.HasPrefix(string(response), "E_") {
		return errors.New(string(response))
	}
	return nil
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
	_ = s.conn.(host.TCPConn).SetLinger(0)
	s.Close()
}
