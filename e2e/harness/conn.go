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
	Magic           = "  V1"
	maxResponseSize = 1 << 20
	ResponseTimeout = 5 * time.Second
)

// Conn is a client of the TCP protocol that also sends wrong commands. Its methods return errors, so that any goroutine
// may use it.
type Conn struct {
	net.Conn
	Timeout time.Duration // of each command
}

// Dial connects and sends nothing.
func Dial(address string) (*Conn, error) {
	c, err := net.DialTimeout("tcp", address, ResponseTimeout)
	if err != nil {
		return nil, err
	}
	return &Conn{c, ResponseTimeout}, nil
}

// Open connects and sends the magic.
func Open(address string) (*Conn, error) {
	c, err := Dial(address)
	if err != nil {
		return nil, err
	}
	return c, c.Send(Magic)
}

func (c *Conn) Send(text string) error {
	if err := c.SetWriteDeadline(time.Now().Add(c.Timeout)); err != nil {
		return err
	}
	_, err := io.WriteString(c, text)
	return err
}

// ReadResponse reads one answer: a length of four bytes, and that many bytes.
func (c *Conn) ReadResponse() (string, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.Timeout)); err != nil {
		return "", err
	}
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return "", err
	}
	if size > maxResponseSize {
		return "", fmt.Errorf("answer of %d bytes", size)
	}
	body := make([]byte, size)
	_, err := io.ReadFull(c, body)
	return string(body), err
}

// Command sends one line and returns the answer.
func (c *Conn) Command(line string) (string, error) {
	if err := c.Send(line + "\n"); err != nil {
		return "", err
	}
	return c.ReadResponse()
}

// ExpectOK sends one line that must be answered OK.
func (c *Conn) ExpectOK(line string) error {
	got, err := c.Command(line)
	if err != nil {
		return fmt.Errorf("%s: %w", line, err)
	}
	if got != "OK" {
		return fmt.Errorf("%s: answered %q", line, got)
	}
	return nil
}

// Identify sends IDENTIFY with a body and returns the answer.
func (c *Conn) Identify(body string) (string, error) {
	if err := c.Send(IdentifyCommand(body)); err != nil {
		return "", err
	}
	return c.ReadResponse()
}

func IdentifyCommand(body string) string {
	return string(binary.BigEndian.AppendUint32([]byte("IDENTIFY\n"), uint32(len(body)))) + body
}

// WaitClosed waits for the other side to close, and reports whether it did in time.
func (c *Conn) WaitClosed(within time.Duration) (bool, error) {
	if err := c.SetReadDeadline(time.Now().Add(within)); err != nil {
		return false, err
	}
	n, err := c.Read(make([]byte, 1))
	switch {
	case n > 0:
		return false, errors.New("an answer instead of the end")
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return true, nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return false, nil
	}
	return false, err
}

// Identity is the body with which an nsqd identifies itself.
func Identity(address string, tcpPort, httpPort int) string {
	return fmt.Sprintf(`{"broadcast_address":%q,"hostname":%q,"tcp_port":%d,"http_port":%d,"version":"1.3.0"}`,
		address, address, tcpPort, httpPort)
}

// Connect opens a connection that is identified as the producer address:4150 and has the registrations.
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

// MustConnect is connect for the test's own goroutine; the connection ends with the test.
func MustConnect(t *testing.T, l *Lookupd, address string, registrations ...string) *Conn {
	t.Helper()
	c, err := Connect(l, address, registrations...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// CloseTimeout is how soon a connection must be closed after an answer that ends it.
const CloseTimeout = 2 * time.Second
