package harness

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

const (
	// Magic is the first thing that a client of the TCP protocol sends.
	Magic           = "  V1"
	maxResponseSize = 1 << 20

	// ResponseTimeout is the default of Conn.Timeout.
	ResponseTimeout = 5 * time.Second
)

// Conn is a low-level client for the TCP protocol that can also send invalid input. Its methods
// return errors instead of failing the test, so they can be called outside the test's goroutine.
type Conn struct {
	net.Conn
	// Timeout applies to each read and write.
	Timeout time.Duration
}

// Dial connects without sending the protocol magic.
func Dial(address string) (*Conn, error) {
	c, err := net.DialTimeout("tcp", address, ResponseTimeout)
	if err != nil {
		return nil, err
	}
	return &Conn{c, ResponseTimeout}, nil
}

// Open connects and sends the protocol magic.
func Open(address string) (*Conn, error) {
	c, err := Dial(address)
	if err != nil {
		return nil, err
	}
	return c, c.Send(Magic)
}

// Send writes text as it is.
func (c *Conn) Send(text string) error {
	if err := c.SetWriteDeadline(time.Now().Add(c.Timeout)); err != nil {
		return err
	}
	_, err := io.WriteString(c, text)
	return err
}

// ReadResponse reads one length-prefixed response.
func (c *Conn) ReadResponse() (string, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.Timeout)); err != nil {
		return "", err
	}
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return "", err
	}
	if size > maxResponseSize {
		return "", fmt.Errorf("response of %d bytes", size)
	}
	body := make([]byte, size)
	_, err := io.ReadFull(c, body)
	return string(body), err
}

// Command sends one line and returns the response.
func (c *Conn) Command(line string) (string, error) {
	if err := c.Send(line + "\n"); err != nil {
		return "", err
	}
	return c.ReadResponse()
}

// ExpectOK sends one line and returns an error unless the response is OK.
func (c *Conn) ExpectOK(line string) error {
	got, err := c.Command(line)
	if err != nil {
		return fmt.Errorf("%s: %w", line, err)
	}
	if got != "OK" {
		return fmt.Errorf("%s: got %q", line, got)
	}
	return nil
}

// Identify sends IDENTIFY with body and returns the response.
func (c *Conn) Identify(body string) (string, error) {
	if err := c.Send(IdentifyCommand(body)); err != nil {
		return "", err
	}
	return c.ReadResponse()
}

// IdentifyCommand encodes an IDENTIFY command with the given body.
func IdentifyCommand(body string) string {
	return string(binary.BigEndian.AppendUint32([]byte("IDENTIFY\n"), uint32(len(body)))) + body
}

// WaitClosed reports whether the server closes the connection in time. It returns an error if the
// server sends data instead.
func (c *Conn) WaitClosed(within time.Duration) (bool, error) {
	if err := c.SetReadDeadline(time.Now().Add(within)); err != nil {
		return false, err
	}
	n, err := c.Read(make([]byte, 1))
	switch {
	case n > 0:
		return false, errors.New("received data instead of EOF")
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return true, nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return false, nil
	}
	return false, err
}

// Identity returns the IDENTIFY body of an nsqd with the given address and ports.
func Identity(address string, tcpPort, httpPort int) string {
	return fmt.Sprintf(`{"broadcast_address":%q,"hostname":%q,"tcp_port":%d,"http_port":%d,"version":"1.3.0"}`,
		address, address, tcpPort, httpPort)
}

// Connect opens a connection, identifies it as the producer address:4150, and sends a REGISTER for
// each registration ("topic" or "topic channel").
func Connect(l *Lookupd, address string, registrations ...string) (*Conn, error) {
	c, err := Open(l.TCP)
	if err != nil {
		return nil, err
	}
	if _, err := c.Identify(Identity(address, 4150, 4151)); err != nil {
		c.Close()
		return nil, fmt.Errorf("identify: %w", err)
	}
	for _, r := range registrations {
		if err := c.ExpectOK("REGISTER " + r); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// MustConnect is like Connect, but fails the test on an error and closes the connection when the
// test ends.
func MustConnect(t *testing.T, l *Lookupd, address string, registrations ...string) *Conn {
	t.Helper()
	c, err := Connect(l, address, registrations...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// CloseTimeout is how soon a server must close a connection after a fatal error response.
const CloseTimeout = 2 * time.Second
