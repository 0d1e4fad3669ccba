package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

// longPoll is a read that waits for a change (?index=).
//
// A waiting handler of net/http keeps 25 KiB: the buffers, the request, and the stacks of two goroutines. So the server
// takes such a connection from net/http and keeps it with two small goroutines, which need a quarter of that. The price
// is that the connection is closed after the answer.
type longPoll struct {
	s     *Server
	conn  net.Conn
	line  string // of the log, "" for none
	start time.Time
	read  *waitingRead
	route *metrics.Route
}

// startLongPoll takes the connection of a request from net/http, and answers once the read has an answer. Then the read
// leaves Config.Watches. It returns false if it cannot take the connection.
func (s *Server) startLongPoll(w http.ResponseWriter, r *http.Request, read *waitingRead) bool {
	if r.ProtoMajor != 1 {
		return false
	}
	p := &longPoll{s: s, start: time.Now(), read: read, route: s.metrics.Route(r.Method, r.URL.Path)}
	if s.log.Enabled(r.Context(), slog.LevelInfo) {
		p.line = fmt.Sprintf("%s %s (%s)", r.Method, loggedURI(r), r.RemoteAddr)
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return false
	}
	_ = conn.SetDeadline(time.Time{})
	p.conn = conn
	go p.run()
	return true
}

// run waits for the answer and sends it. It ends early if the connection fails.
func (p *longPoll) run() {
	end, drained := make(chan bool, 1), make(chan struct{})
	go func() {
		defer close(drained)
		end <- p.drain()
	}()
	defer func() {
		p.s.leaveWaiting() // first, so that a client that sees the end of the connection may wait again
		_ = p.conn.Close()
		<-drained
		p.s.conns.all.Remove(p.conn)
	}()
	defer func() { // net/http does so for its handlers
		if v := recover(); v != nil {
			p.s.log.Error(fmt.Sprintf("HTTP: panic in a read that waits: %v", v), "stack", string(debug.Stack()))
		}
	}()
	for answered := false; !answered; {
		over, err := p.read.wait(p.s.base, end)
		if err != nil {
			return
		}
		answered = p.answer(over)
	}
}

// answer sends the answer if there is one now, and reports whether it did. It is a function of its own, so that the
// stack stays small while the read waits.
func (p *longPoll) answer(over bool) bool {
	a, err := p.read.check(p.s.base, over)
	if err != nil {
		a = p.s.errorAnswer(err, "request", p.line)
	}
	if a.form == formNone {
		return false
	}
	if p.line != "" {
		p.s.log.Info(fmt.Sprintf("%d %s %s", a.code, p.line, time.Since(p.start)))
	}
	p.route.Answered(a.code)
	_ = p.conn.SetWriteDeadline(time.Now().Add(p.s.cfg.WriteTimeout))
	a.write(&pollWriter{conn: p.conn, header: http.Header{headerCacheControl: noStore}})
	return true
}

// drain reads until the client has closed its side of the connection. It discards what comes, because the answer closes
// the connection, and a client must then repeat the requests that it sent ahead (RFC 9112, 9.3.2). It returns false if
// the connection fails, or if the client sends more than MaxHeaderBytes.
func (p *longPoll) drain() (ended bool) {
	var some [128]byte
	for rest := p.s.cfg.MaxHeaderBytes; rest > 0; {
		n, err := p.conn.Read(some[:])
		if err != nil {
			return errors.Is(err, io.EOF)
		}
		rest -= n
	}
	return false
}

// pollWriter writes an answer to a connection that was taken from net/http.
type pollWriter struct {
	conn   net.Conn
	header http.Header
	code   int
}

// Header implements http.ResponseWriter.
func (w *pollWriter) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *pollWriter) WriteHeader(code int) { w.code = code }

// Write implements http.ResponseWriter. Call it once, with the whole body.
func (w *pollWriter) Write(body []byte) (int, error) {
	w.header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	response := http.Response{
		StatusCode:    w.code,
		ProtoMajor:    1,
		ProtoMinor:    1,
		Header:        w.header,
		Close:         true,
		Body:          io.NopCloser(bytes.NewReader(body)),
		ContentLength: int64(len(body)),
	}
	return len(body), response.Write(w.conn)
}
