// Package sse reads server-sent events (WHATWG HTML, 9.2). Lines must end with \n, and an event's data
// must be one line.
package sse

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
)

// Event is one server-sent event. A heartbeat is an event without a kind.
type Event struct {
	Kind string
	// ID is the last ID that the stream has sent.
	ID string
	// Data is valid until the next event is read.
	Data []byte
}

// Reader reads the events of one stream.
type Reader struct {
	lines *bufio.Scanner
	id    string
	data  []byte
}

// NewReader returns a Reader that fails with bufio.ErrTooLong at a line of more than limit bytes.
func NewReader(r io.Reader, limit int) *Reader {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, limit)
	return &Reader{lines: lines}
}

// Next blocks until the next event arrives. A comment line yields an empty event.
func (r *Reader) Next() (Event, error) {
	kind := ""
	r.data = r.data[:0]
	for r.lines.Scan() {
		line := r.lines.Bytes()
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch {
		case len(line) == 0 && kind != "":
			return Event{kind, r.id, r.data}, nil
		case len(line) > 0 && len(name) == 0: // A line that starts with a colon is a comment.
			return Event{}, nil
		case string(name) == "id":
			r.id = string(value)
		case string(name) == "event":
			kind = string(value)
		case string(name) == "data":
			r.data = append(r.data[:0], value...)
		}
	}
	return Event{}, cmp.Or(r.lines.Err(), io.EOF)
}
