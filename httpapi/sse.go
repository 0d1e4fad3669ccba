package httpapi

import (
	"net/http"
	"strconv"
	"time"
)

// retryMillis is the reconnection delay that the stream tells clients to use.
const retryMillis = "1000"

// eventWriter writes server-sent events (WHATWG HTML, 9.2). Each write gets its own WriteTimeout.
// After a failed write net/http sends nothing more, so the client discards the incomplete event.
type eventWriter struct {
	s *Server
	w http.ResponseWriter
	// buf is reused between events.
	buf []byte
}

// begin sends and flushes the response header, which announces the heartbeat interval.
func (o *eventWriter) begin(heartbeat time.Duration) error {
	h := o.w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("X-Accel-Buffering", "no") // Keep nginx from buffering the stream.
	// When the stream ends, a load balancer must be able to choose another replica.
	h.Set("Connection", "close")
	h.Set(headerHeartbeat, strconv.FormatInt(heartbeat.Milliseconds(), 10))
	o.w.WriteHeader(http.StatusOK)
	o.buf = append(o.buf[:0], "retry: "+retryMillis+"\n\n"...)
	if err := o.write(o.buf); err != nil {
		return err
	}
	return o.flush()
}

// event writes an event whose data is the concatenation of head and tail. Neither may contain a
// line break. The event may stay buffered until flush is called.
func (o *eventWriter) event(id cursor, kind string, head, tail []byte) error {
	b := append(o.buf[:0], "id: "...)
	b = append(append(id.append(b), "\nevent: "...), kind...)
	b = append(append(b, "\ndata: "...), head...)
	o.buf = b
	return o.write(b, tail, []byte("\n\n"))
}

// comment sends a comment, which clients ignore.
func (o *eventWriter) comment(text string) error {
	if err := o.write([]byte(": " + text + "\n\n")); err != nil {
		return err
	}
	return o.flush()
}

func (o *eventWriter) write(parts ...[]byte) error {
	o.s.renewWrite(o.w)
	for _, part := range parts {
		if _, err := o.w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

func (o *eventWriter) flush() error {
	return http.NewResponseController(o.w).Flush()
}
