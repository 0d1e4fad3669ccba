package tcpproto

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/listen/wrongport"
)

const (
	magicV1 = "  V1"
	// MaxLine is the longest line in bytes, its newline included.
	MaxLine = 4096
	// bufferSize has room for every command of an nsqd. The longest valid line has 141 bytes (UNREGISTER with two
	// names of 64), and an nsqd's IDENTIFY with its body about 170.
	bufferSize = 512
	// lingerBytes is the most that a connection reads and discards after a fatal answer.
	lingerBytes = 1 << 20
	// printableBytes is the most that the log contains of a text from a client.
	printableBytes = 256
)

var errEvicted = errors.New("evicted by the replica")

// The texts of the errors for a client that misses a deadline.
var (
	magicLimit    = "a client must send the protocol magic within " + magicTimeout.String() + " of connecting"
	identifyLimit = "a client must identify within " + identifyTimeout.String() + " of connecting"
)

// conn is the connection of one client. Only its goroutine may use it, except evicted and nc.Close.
type conn struct {
	srv      *Server
	nc       net.Conn
	remote   string
	accepted time.Time
	in       *bufio.Reader
	session  Session // nil until IDENTIFY has succeeded
	answers  answerLog
	evicted  atomic.Bool
	command  command // the last one
}

func newConn(s *Server, nc net.Conn) *conn {
	now := time.Now()
	return &conn{
		srv:      s,
		nc:       nc,
		remote:   nc.RemoteAddr().String(),
		accepted: now,
		answers:  newAnswerLog(now),
		in:       bufio.NewReaderSize(nc, bufferSize),
	}
}

// run serves the connection from accept to its end, on a goroutine of its own. run and step do not log, so that
// their stack frames stay small. Then the garbage collector shrinks the stack of an idle connection to 4 KiB
// instead of 8 KiB.
func (c *conn) run() {
	defer c.srv.conns.Remove(c.nc)
	err := c.readMagic()
	for err == nil {
		err = c.step()
	}
	c.end(err)
}

func (c *conn) readMagic() error {
	c.srv.log.Info("new client", "client", c.remote)
	_ = c.nc.SetReadDeadline(c.accepted.Add(magicTimeout))
	var magic [len(magicV1)]byte
	if n, err := io.ReadFull(c.in, magic[:]); err != nil {
		// A client that has sent nothing is usually a health check, and expects no response.
		if n > 0 && errors.Is(err, os.ErrDeadlineExceeded) {
			return fatal(codeBadProtocol, magicLimit, err)
		}
		return err
	}
	if string(magic[:]) != magicV1 {
		perr := fatal(codeBadProtocol, "", nil)
		if perr.http = wrongport.IsHTTP(magic[:]); perr.http {
			perr.text = "this port is for nsqds: HTTP is at " + c.srv.cfg.Greeting.httpAddress()
		}
		return perr
	}
	return c.nc.SetReadDeadline(c.accepted.Add(identifyTimeout))
}

// step reads one command and answers it, unless it ends the connection.
func (c *conn) step() error {
	line, err := c.line()
	if err != nil {
		if c.session == nil && errors.Is(err, os.ErrDeadlineExceeded) {
			return fatal(codeInvalid, identifyLimit, err)
		}
		return err
	}
	read := time.Now()
	answer, perr := c.exec(line)
	if perr == nil {
		err = c.write(answer)
	} else {
		err = c.answerError(perr)
	}
	now := time.Now()
	c.srv.metrics.answered(c.command, perr, now.Sub(read))
	if err == nil {
		c.answers.wrote(read, now, c.srv.cfg.lateAnswer, perr != nil)
	}
	return err
}

// line returns the next line with its newline. The line is valid until the next call. Bytes before an error that
// have no newline are dropped by the caller, as in nsqlookupd.
func (c *conn) line() ([]byte, error) {
	line, err := c.in.ReadSlice('\n')
	if err != bufio.ErrBufferFull {
		return line, err
	}
	long := bytes.Clone(line)
	for err == bufio.ErrBufferFull && len(long) < MaxLine {
		line, err = c.in.ReadSlice('\n')
		long = append(long, line...)
	}
	if err == bufio.ErrBufferFull {
		return nil, fatal(codeInvalid, "line is longer than "+strconv.Itoa(MaxLine)+" bytes", nil)
	}
	return long, err
}

// answerError answers an error that is not fatal. It returns a fatal one, which end will answer.
func (c *conn) answerError(perr *protocolError) error {
	if perr.fatal {
		return perr
	}
	c.srv.metrics.failed(perr)
	if perr.code != codeLimit {
		c.srv.log.Warn("answered with an error", "client", c.remote, "error", printable(perr.Error()))
	} else if skipped, ok := c.srv.refusals.Pass(time.Now(), hostaddr.HostOf(c.remote)); ok {
		c.srv.log.Warn("answered with an error",
			"client", c.remote, "error", printable(perr.Error()), "left_out", skipped)
	}
	return c.write(frame(perr.Error()))
}

// end answers a fatal error, ends the session and closes the connection. err is never nil.
func (c *conn) end(err error) {
	answered := c.answerFatal(err)
	session := c.endSession(err)
	if c.evicted.Load() {
		err = errEvicted
	}
	c.srv.log.Info("exiting", "client", c.remote, "reason", printable(err.Error()), "session", session)
	if answered {
		c.linger()
	}
	_ = c.nc.Close()
}

// endSession closes or detaches the session, and returns for the log what it has done.
func (c *conn) endSession(err error) string {
	if c.session == nil {
		return "none"
	}
	why := c.causeOfEnd(err)
	switch {
	case c.srv.running.Err() != nil: // checked after causeOfEnd, because that may wait
		return "left open"
	case why != causeNone:
		c.session.Detach()
		return "detached: " + string(why)
	}
	c.session.Close()
	return "closed"
}

// answerFatal sends err to the client if it is a protocol error, and reports whether that succeeded.
func (c *conn) answerFatal(err error) (answered bool) {
	var perr *protocolError
	if !errors.As(err, &perr) {
		return false
	}
	c.srv.metrics.failed(perr)
	cause := ""
	if perr.cause != nil {
		cause = printable(perr.cause.Error())
	}
	if !perr.http {
		c.srv.log.Error("answered with a fatal error",
			"client", c.remote, "error", printable(perr.Error()), "cause", cause)
	} else if skipped, ok := c.srv.refusals.Pass(time.Now(), "HTTP "+hostaddr.HostOf(c.remote)); ok {
		c.srv.log.Warn("answered an HTTP request with an error",
			"client", c.remote, "error", printable(perr.text), "left_out", skipped)
	}
	return c.write(perr.framed()) == nil
}

// write sends a framed answer with one system call; nsqlookupd uses two. It removes the deadline afterwards,
// because an expiring deadline wakes a thread. With 10,000 idle connections that took a third of the processor
// time.
func (c *conn) write(framed []byte) error {
	if err := c.nc.SetWriteDeadline(time.Now().Add(c.srv.cfg.writeTimeout)); err != nil {
		return err
	}
	if _, err := c.nc.Write(framed); err != nil {
		return err
	}
	_ = c.nc.SetWriteDeadline(time.Time{}) // fails only on a closed connection, and then the next read fails too
	return nil
}

// linger gives the client time to read the last answer. Closing a socket with unread bytes resets the
// connection, and the client may receive the reset before the answer.
func (c *conn) linger() {
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(c.srv.cfg.lingerTimeout))
	_, _ = io.CopyN(io.Discard, c.nc, lingerBytes)
}

// evict closes the connection because the replica wants that. Any goroutine may call it, more than once.
func (c *conn) evict() {
	c.evicted.Store(true)
	_ = c.nc.Close()
}

// frame returns the answer after its length in 4 bytes, big-endian.
func frame(answer string) []byte {
	b := make([]byte, 4, 4+len(answer))
	binary.BigEndian.PutUint32(b, uint32(len(answer)))
	return append(b, answer...)
}

// printable returns a text from a client for the log: shortened, and without control characters.
func printable(s string) string {
	if len(s) > printableBytes {
		s = s[:printableBytes] + "..."
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, s)
}
