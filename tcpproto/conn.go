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

	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/listen/wrongport"
)

const (
	magicV1 = "  V1"
	// MaxLine is the maximum length of a command line in bytes, including the newline.
	MaxLine = 4096
	// bufferSize is large enough for every command that an nsqd sends. The longest valid line is
	// 141 bytes (UNREGISTER with two 64-byte names), and a typical IDENTIFY is about 170 bytes
	// including its body.
	bufferSize = 256
	// lingerBytes bounds the input that a connection discards after a fatal error.
	lingerBytes = 1 << 20
	// printableBytes bounds the length of client-supplied strings in the log.
	printableBytes = 256
)

var errEvicted = errors.New("evicted by the replica")

// Error messages for a client that misses a deadline.
var (
	magicLimit    = "a client must send the protocol magic within " + magicTimeout.String() + " of connecting"
	identifyLimit = "a client must identify within " + identifyTimeout.String() + " of connecting"
)

// conn is one client connection. Only the connection's own goroutine may use it, except that any
// goroutine may access the evicted field or call nc.Close.
type conn struct {
	srv      *Server
	nc       net.Conn
	remote   string
	accepted time.Time
	in       *bufio.Reader
	// session is nil until IDENTIFY has succeeded.
	session   Session
	responses responseLog
	// writeDeadline is the deadline that was last set on nc.
	writeDeadline time.Time
	evicted       atomic.Bool
	// command is the most recent command.
	command command
}

func newConn(s *Server, nc net.Conn) *conn {
	now := time.Now()
	return &conn{
		srv:       s,
		nc:        nc,
		remote:    nc.RemoteAddr().String(),
		accepted:  now,
		responses: newResponseLog(now),
		in:        bufio.NewReaderSize(nc, bufferSize),
	}
}

// run serves the connection until it closes. The run and step methods avoid logging to keep their
// stack frames small, which lets the garbage collector shrink an idle connection's stack to 4 KiB
// rather than 8.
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

// step reads one command and responds to it. A fatal error is returned instead of being sent.
func (c *conn) step() error {
	line, err := c.readLine()
	if err != nil {
		if c.session == nil && errors.Is(err, os.ErrDeadlineExceeded) {
			return fatal(codeInvalid, identifyLimit, err)
		}
		return err
	}
	read := time.Now()
	response, perr := c.exec(line)
	if perr == nil {
		err = c.write(response)
	} else {
		err = c.sendError(perr)
	}
	now := time.Now()
	c.srv.metrics.observe(c.command, perr, now.Sub(read))
	if err == nil {
		c.responses.wrote(read, now, c.srv.cfg.lateResponse, perr != nil)
	}
	return err
}

// readLine returns the next line, including its newline. The slice is valid until the next call. As
// in nsqlookupd, the caller discards an incomplete line that precedes an error.
func (c *conn) readLine() ([]byte, error) {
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

// sendError sends a non-fatal error to the client. A fatal error is returned instead, and conn.end
// sends it later.
func (c *conn) sendError(perr *protocolError) error {
	if perr.fatal {
		return perr
	}
	c.srv.metrics.failed(perr)
	if perr.code != codeLimit {
		c.srv.log.Warn("command failed", "client", c.remote, "error", printable(perr.Error()))
	} else if skipped, ok := c.srv.rejections.Pass(time.Now(), hostaddr.HostOf(c.remote)); ok {
		c.srv.log.Warn("command failed",
			"client", c.remote, "error", printable(perr.Error()), "left_out", skipped)
	}
	return c.write(frame(perr.Error()))
}

// end sends any fatal protocol error, ends the session and closes the connection. err must not be
// nil.
func (c *conn) end(err error) {
	written := c.sendFatal(err)
	session := c.endSession(err)
	if c.evicted.Load() {
		err = errEvicted
	}
	c.srv.log.Info("exiting", "client", c.remote, "reason", printable(err.Error()), "session", session)
	if written {
		c.linger()
	}
	_ = c.nc.Close()
}

// endSession closes or detaches the session and describes the result for the log.
func (c *conn) endSession(err error) string {
	if c.session == nil {
		return "none"
	}
	why := c.causeOfEnd(err)
	switch {
	// Check for shutdown only after causeOfEnd, which may block.
	case c.srv.running.Err() != nil:
		return "left open"
	case why != causeNone:
		c.session.Detach()
		return "detached: " + string(why)
	}
	c.session.Close()
	return "closed"
}

// sendFatal sends err to the client if it is a protocol error, and reports whether that succeeded.
func (c *conn) sendFatal(err error) (written bool) {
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
		c.srv.log.Error("fatal protocol error",
			"client", c.remote, "error", printable(perr.Error()), "cause", cause)
	} else if skipped, ok := c.srv.rejections.Pass(time.Now(), "HTTP "+hostaddr.HostOf(c.remote)); ok {
		c.srv.log.Warn("rejected an HTTP request on the TCP port",
			"client", c.remote, "error", printable(perr.text), "left_out", skipped)
	}
	return c.write(perr.framed()) == nil
}

// write sends a framed response in one system call, where nsqlookupd uses two. Setting a deadline
// is not free, so a burst of responses shares one until a tenth of the timeout has passed.
func (c *conn) write(framed []byte) error {
	if timeout := c.srv.cfg.writeTimeout; time.Until(c.writeDeadline) < timeout-timeout/10 {
		c.writeDeadline = time.Now().Add(timeout)
		if err := c.nc.SetWriteDeadline(c.writeDeadline); err != nil {
			return err
		}
	}
	_, err := c.nc.Write(framed)
	return err
}

// linger gives the client time to read the last response. Closing a socket that has unread input
// sends a reset, which can overtake the response.
func (c *conn) linger() {
	if gate.CloseWrite(c.nc) != nil {
		return
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(c.srv.cfg.lingerTimeout))
	_, _ = io.CopyN(io.Discard, c.nc, lingerBytes)
}

// evict closes the connection at the replica's request. It is idempotent and safe for concurrent
// use.
func (c *conn) evict() {
	c.evicted.Store(true)
	_ = c.nc.Close()
}

// frame prefixes a response with its length as a 4-byte big-endian integer.
func frame(response string) []byte {
	b := make([]byte, 4, 4+len(response))
	binary.BigEndian.PutUint32(b, uint32(len(response)))
	return append(b, response...)
}

// printable truncates a client-supplied string and replaces its control characters for the log.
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
