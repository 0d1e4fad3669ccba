package conformance

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

const (
	magic       = "  V1"
	maxResponse = 1 << 20 // in bytes
	closed      = "a closed connection"
	open        = "an open connection"
)

// conn is the TCP connection of a fake nsqd.
type conn struct {
	net.Conn
	timeout time.Duration
}

func (t Target) dial(ctx context.Context) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	c, err := t.Host.DialContext(ctx, "tcp", t.TCP)
	if err != nil {
		return nil, err
	}
	return &conn{c, t.Timeout}, nil
}

func (c *conn) send(text string) error {
	if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
		return err
	}
	_, err := io.WriteString(c, text)
	return err
}

// respond reads one response, which is a four-byte length followed by the payload. The method
// returns the constant "closed" if the server has closed the connection.
func (c *conn) respond() (string, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return "", err
	}
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return ending(err)
	}
	if size > maxResponse {
		return fmt.Sprintf("a response of %d bytes", size), nil
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(c, text); err != nil {
		return ending(err)
	}
	return string(text), nil
}

// ending converts an EOF, a reset or a timeout from a read to a description of the connection's
// state.
func ending(err error) (string, error) {
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), platform.IsReset(err):
		return closed, nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "no response", nil
	}
	return "", err
}

// hangUp closes the connection gracefully. Pending responses are drained first, because closing a
// connection with unread data sends a reset. The server would treat that reset as a failure.
func (c *conn) hangUp() {
	if tcp, ok := c.Conn.(host.TCPConn); ok {
		_ = tcp.CloseWrite()
		_ = c.SetReadDeadline(time.Now().Add(time.Second))
		_, _ = io.Copy(io.Discard, c)
	}
	_ = c.Close()
}

// dial opens a connection without sending anything.
func dial(r *run) error {
	c, err := r.dial(r.ctx)
	if err != nil {
		return err
	}
	r.conns = append(r.conns, c)
	r.conn = c
	return nil
}

// connect opens a connection and sends the protocol magic.
func connect(r *run) error { return r.play([]step{dial, send(magic)}) }

// send writes text in a single packet, without expanding $.
func send(text string) step {
	return func(r *run) error { return r.conn.send(text) }
}

// sendNamed is like send, but expands $ and schedules the named topics for cleanup.
func sendNamed(text string) step {
	return func(r *run) error {
		text := r.expand(text)
		for line := range strings.Lines(text) {
			if words := strings.Fields(line); len(words) > 1 {
				r.note(words[1])
			}
		}
		return r.conn.send(text)
	}
}

// pause waits briefly, so that the next write goes out in a separate packet.
func pause(r *run) error {
	await.Sleep(r.ctx, 50*time.Millisecond)
	return r.ctx.Err()
}

// halfClose shuts down the sending side of the connection.
func halfClose(r *run) error { return r.conn.Conn.(host.TCPConn).CloseWrite() }

// expectResponses returns a step that expects the given responses, in order.
func expectResponses(at string, want ...string) step {
	return func(r *run) error {
		for _, w := range want {
			seen, err := r.conn.respond()
			if err != nil {
				return err
			}
			if err := compare(r.expand(at), w, seen); err != nil {
				return err
			}
		}
		return nil
	}
}

// say returns a step that sends a command and expects OK.
func say(line string) step { return sequence(sendNamed(line+"\n"), expectResponses(line, "OK")) }

// expectRejection returns a step that expects an error with the given code, and then expects the
// server to close the connection. The text after the code is ignored.
func expectRejection(at, code string) step {
	return func(r *run) error {
		at := r.expand(at)
		seen, err := r.conn.respond()
		if err != nil {
			return err
		}
		if got, _, _ := strings.Cut(seen, " "); got != code {
			return compare(at, code, seen)
		}
		if seen, err = r.conn.respond(); err != nil {
			return err
		}
		if seen != closed {
			return compare(at, code+" and "+closed, code+" and "+open)
		}
		return nil
	}
}

// invalid returns a step that sends a command on a new connection and expects E_INVALID.
func invalid(line string) step {
	return sequence(connect, sendNamed(line+"\n"), expectRejection(cmp.Or(line, "an empty line"), "E_INVALID"))
}

// framed returns an IDENTIFY command with the given body.
func framed(body string) string {
	return string(binary.BigEndian.AppendUint32([]byte("IDENTIFY\n"), uint32(len(body)))) + body
}

// identity returns the IDENTIFY body of a fake nsqd.
func (r *run) identity(nsqd string, tcpPort int) string {
	return fmt.Sprintf(`{"broadcast_address":%q,"hostname":%q,"tcp_port":%d,"http_port":4151,"version":"1.3.0"}`,
		r.host(nsqd), nsqd, tcpPort)
}

// identified is a step that expects a successful response to IDENTIFY.
func identified(r *run) error {
	seen, err := r.conn.respond()
	if err != nil {
		return err
	}
	return hasFields("IDENTIFY", seen, "tcp_port", "http_port", "version", "hostname", "broadcast_address")
}

// identifies returns a step that sends IDENTIFY with the given body on a new connection, and
// expects the server to accept it.
func identifies(body string) step {
	return func(r *run) error { return r.play([]step{connect, send(framed(r.expand(body))), identified}) }
}

// rejectsBody returns a step that sends IDENTIFY with the given body on a new connection, and
// expects E_BAD_BODY.
func rejectsBody(body string) step {
	return func(r *run) error {
		return r.play([]step{connect, send(framed(r.expand(body))), expectRejection("IDENTIFY "+body, "E_BAD_BODY")})
	}
}

// connectNsqd returns a step that connects a fake nsqd with the given name, and registers its
// topics and channels.
func connectNsqd(name string, registrations ...string) step {
	return connectNsqdAt(name, 4150, registrations...)
}

// connectNsqdAt is like connectNsqd, but advertises the given TCP port.
func connectNsqdAt(name string, port int, registrations ...string) step {
	return func(r *run) error {
		steps := []step{identifies(r.identity(name, port))}
		for _, registration := range registrations {
			steps = append(steps, say("REGISTER "+registration))
		}
		err := r.play(steps)
		r.nsqds[name] = r.conn
		return err
	}
}

// switchTo switches subsequent commands to the connection of the named nsqd.
func switchTo(name string) step {
	return func(r *run) error {
		r.conn = r.nsqds[name]
		return nil
	}
}

// leave disconnects the current nsqd.
func leave(r *run) error {
	r.conn.hangUp()
	return nil
}
