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

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

const (
	magic     = "  V1"
	maxAnswer = 1 << 20 // in bytes
	closed    = "the end of the connection"
	open      = "an open connection"
)

// conn is an nsqd's connection.
type conn struct {
	net.Conn
	timeout time.Duration
}

func (t Target) dial(ctx context.Context) (*conn, error) {
	d := net.Dialer{Timeout: t.Timeout}
	c, err := d.DialContext(ctx, "tcp", t.TCP)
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

// answer reads an answer, which is a length of four bytes and a text. It returns closed if the connection has ended.
func (c *conn) answer() (string, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return "", err
	}
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return ending(err)
	}
	if size > maxAnswer {
		return fmt.Sprintf("an answer of %d bytes", size), nil
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(c, text); err != nil {
		return ending(err)
	}
	return string(text), nil
}

// ending returns what the error of a read says about the connection.
func ending(err error) (string, error) {
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), platform.IsReset(err):
		return closed, nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "no answer", nil
	}
	return "", err
}

// hangUp closes the connection as an nsqd does that ends. It reads what is still to come, because a
// connection with unread answers ends by a reset, which looks like a failure.
func (c *conn) hangUp() {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
		_ = c.SetReadDeadline(time.Now().Add(time.Second))
		_, _ = io.Copy(io.Discard, c)
	}
	_ = c.Close()
}

// dial connects, and sends nothing.
func dial(r *run) error {
	c, err := r.dial(r.ctx)
	if err != nil {
		return err
	}
	r.conns, r.conn = append(r.conns, c), c
	return nil
}

// connect connects, and sends the magic.
func connect(r *run) error { return r.play([]step{dial, send(magic)}) }

// send sends a text as one packet. $ has no meaning in it.
func send(text string) step {
	return func(r *run) error { return r.conn.send(text) }
}

// sendNamed is send for commands with $.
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

// pause separates two packets.
func pause(r *run) error {
	await.Sleep(r.ctx, 50*time.Millisecond)
	return r.ctx.Err()
}

// halfClose ends the sending half of the connection.
func halfClose(r *run) error { return r.conn.Conn.(*net.TCPConn).CloseWrite() }

// answers expects these answers, in order.
func answers(at string, want ...string) step {
	return func(r *run) error {
		for _, w := range want {
			seen, err := r.conn.answer()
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

// say sends a command, and expects OK.
func say(line string) step {
	return func(r *run) error { return r.play([]step{sendNamed(line + "\n"), answers(line, "OK")}) }
}

// refused expects an error with this code, and then the end of the connection. The text after the code is free.
func refused(at, code string) step {
	return func(r *run) error {
		at := r.expand(at)
		seen, err := r.conn.answer()
		if err != nil {
			return err
		}
		if got, _, _ := strings.Cut(seen, " "); got != code {
			return compare(at, code, seen)
		}
		if seen, err = r.conn.answer(); err != nil {
			return err
		}
		if seen != closed {
			return compare(at, code+" and "+closed, code+" and "+open)
		}
		return nil
	}
}

// invalid sends a command on a new connection, and expects E_INVALID.
func invalid(line string) step {
	return func(r *run) error {
		return r.play([]step{connect, sendNamed(line + "\n"), refused(cmp.Or(line, "an empty line"), "E_INVALID")})
	}
}

// framed returns IDENTIFY with a body.
func framed(body string) string {
	return string(binary.BigEndian.AppendUint32([]byte("IDENTIFY\n"), uint32(len(body)))) + body
}

// identity returns the body with which an nsqd identifies itself.
func (r *run) identity(nsqd string, tcpPort int) string {
	return fmt.Sprintf(`{"broadcast_address":%q,"hostname":%q,"tcp_port":%d,"http_port":4151,"version":"1.3.0"}`,
		r.host(nsqd), nsqd, tcpPort)
}

// identified expects the answer to IDENTIFY, which is an object with these fields.
func identified(r *run) error {
	seen, err := r.conn.answer()
	if err != nil {
		return err
	}
	return hasFields("IDENTIFY", seen, "tcp_port", "http_port", "version", "hostname", "broadcast_address")
}

// identifies sends IDENTIFY with this body on a new connection, and expects it to be accepted.
func identifies(body string) step {
	return func(r *run) error { return r.play([]step{connect, send(framed(r.expand(body))), identified}) }
}

// refusesBody sends IDENTIFY with this body on a new connection, and expects E_BAD_BODY.
func refusesBody(body string) step {
	return func(r *run) error {
		return r.play([]step{connect, send(framed(r.expand(body))), refused("IDENTIFY "+body, "E_BAD_BODY")})
	}
}

// nsqd connects an nsqd with this name, and registers topics and channels.
func nsqd(name string, registrations ...string) step { return nsqdAt(name, 4150, registrations...) }

// nsqdAt is nsqd with another TCP port.
func nsqdAt(name string, port int, registrations ...string) step {
	return func(r *run) error {
		if err := identifies(r.identity(name, port))(r); err != nil {
			return err
		}
		if r.nsqds == nil {
			r.nsqds = make(map[string]*conn)
		}
		r.nsqds[name] = r.conn
		for _, registration := range registrations {
			if err := say("REGISTER " + registration)(r); err != nil {
				return err
			}
		}
		return nil
	}
}

// as sends the next commands as an nsqd that is connected.
func as(name string) step {
	return func(r *run) error {
		r.conn = r.nsqds[name]
		return nil
	}
}

// leave disconnects the nsqd that spoke last.
func leave(r *run) error {
	r.conn.hangUp()
	return nil
}
