package discovery

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
)

// maxResponse limits the size of an event or a response, in bytes. 10,000 producers take about 2.5
// MB.
const maxResponse = 16 << 20

var errTooLong = errors.New("longer than 16 MiB")

// event is one server-sent event. A heartbeat is an event without a kind.
type event struct {
	kind string
	// data is valid until the next event is read.
	data []byte
}

// eventReader reads server-sent events (WHATWG HTML, 9.2). Lines must end with \n, and an event's data must be one
// line.
type eventReader struct {
	lines *bufio.Scanner
	data  []byte
}

func newEventReader(r io.Reader) *eventReader {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxResponse)
	return &eventReader{lines: lines}
}

// next blocks until the next event arrives. A comment line yields an empty event.
func (r *eventReader) next() (event, error) {
	e := event{}
	r.data = r.data[:0]
	for r.lines.Scan() {
		line := r.lines.Bytes()
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch {
		case len(line) == 0 && e.kind != "":
			e.data = r.data
			return e, nil
		case len(line) > 0 && len(name) == 0: // A line that starts with a colon is a comment.
			return event{}, nil
		case string(name) == "event":
			e.kind = string(value)
		case string(name) == "data":
			r.data = append(r.data[:0], value...)
		}
	}
	if errors.Is(r.lines.Err(), bufio.ErrTooLong) {
		return event{}, errTooLong
	}
	return event{}, cmp.Or(r.lines.Err(), io.EOF)
}

// addressesIn returns the producers' TCP addresses from a /lookup response or a topic event.
// Invalid addresses are skipped.
func addressesIn(data []byte) ([]string, error) {
	producers, err := decodeList[nsqd](data, "producers")
	if err != nil {
		return nil, err
	}
	const maxPort = 1<<16 - 1
	var addresses []string
	for _, p := range producers {
		if p.Host != "" && p.Port > 0 && p.Port <= maxPort {
			addresses = append(addresses, p.address())
		}
	}
	return addresses, nil
}
