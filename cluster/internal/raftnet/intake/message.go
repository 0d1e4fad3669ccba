package intake

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// maxMessage bounds a request in bytes, without the snapshot behind it. A sound one has a
	// mebibyte or one entry, see wire.pieceBytes.
	maxMessage = 40 << 20
	// largeMessage is what a request may have before it needs Limiter's place for a large one.
	largeMessage = 2 << 20
	// maxValues bounds the values in a request, keys included. An empty entry has one byte here and
	// a hundred in memory.
	maxValues = 8192
	// readStep bounds the memory that is allocated before its bytes have arrived.
	readStep = 64 << 10
)

var errMalformed = errors.New("not a request of Raft")

// msgpackReader copies values in MessagePack from a connection. It looks only at their lengths.
type msgpackReader struct {
	from *bufio.Reader
	buf  []byte
	// large is called once, before buf exceeds largeMessage. It may block, and returns false to refuse the request.
	large func() bool
}

// value replaces buf by the next value, with all values inside it.
func (m *msgpackReader) value() error {
	m.buf = m.buf[:0]
	for left, seen := uint64(1), uint64(0); left > 0; left-- {
		inside, err := m.next()
		if err != nil {
			return err
		}
		if left += inside; seen+left > maxValues {
			return fmt.Errorf("%w: more than %d values", errMalformed, maxValues)
		}
		seen++
	}
	return nil
}

// next copies one value, and returns how many values follow that are part of it.
func (m *msgpackReader) next() (inside uint64, err error) {
	kind, err := m.from.ReadByte()
	if err != nil {
		return 0, unexpectedEOF(err)
	}
	m.buf = append(m.buf, kind)
	switch {
	case kind < 0x80 || kind >= 0xe0: // a small number
		return 0, nil
	case kind < 0x90:
		return 2 * uint64(kind&0x0f), nil // a small map
	case kind < 0xa0:
		return uint64(kind & 0x0f), nil // a small array
	case kind < 0xc0:
		return 0, m.copy(uint64(kind & 0x1f)) // a short text
	}
	f := formats[kind-0xc0]
	if f.unknown {
		return 0, fmt.Errorf("%w: a value of type %#x", errMalformed, kind)
	}
	length, err := m.number(f.length)
	if err != nil {
		return 0, err
	}
	return length * f.inside, m.copy(length*f.bytes + f.more)
}

// format says what follows the first byte of a value.
type format struct {
	length  int    // bytes of its length, which comes first
	inside  uint64 // values inside it, for each unit of its length
	bytes   uint64 // bytes, for each unit of its length
	more    uint64 // bytes in any case
	unknown bool
}

// formats holds the formats from 0xc0 to 0xdf.
var formats = [32]format{
	{}, {unknown: true}, {}, {}, // nil, never used, false, true
	{length: 1, bytes: 1}, {length: 2, bytes: 1}, {length: 4, bytes: 1}, // bytes
	// extensions, with their type
	{length: 1, bytes: 1, more: 1}, {length: 2, bytes: 1, more: 1}, {length: 4, bytes: 1, more: 1},
	{more: 4}, {more: 8}, // floating point
	{more: 1}, {more: 2}, {more: 4}, {more: 8}, // unsigned
	{more: 1}, {more: 2}, {more: 4}, {more: 8}, // signed
	{more: 2}, {more: 3}, {more: 5}, {more: 9}, {more: 17}, // short extensions
	{length: 1, bytes: 1}, {length: 2, bytes: 1}, {length: 4, bytes: 1}, // texts
	{length: 2, inside: 1}, {length: 4, inside: 1}, // arrays
	{length: 2, inside: 2}, {length: 4, inside: 2}, // maps
}

// number copies a number of so many bytes, and returns it. It returns 0 for no bytes.
func (m *msgpackReader) number(size int) (uint64, error) {
	if size == 0 {
		return 0, nil
	}
	if err := m.copy(uint64(size)); err != nil {
		return 0, err
	}
	var wide [8]byte
	copy(wide[8-size:], m.buf[len(m.buf)-size:])
	return binary.BigEndian.Uint64(wide[:]), nil
}

// copy copies n bytes. The memory grows with what has arrived.
func (m *msgpackReader) copy(n uint64) error {
	if n > uint64(maxMessage-min(len(m.buf), maxMessage)) {
		return fmt.Errorf("%w: more than %d bytes", errMalformed, maxMessage)
	}
	for rest := int(n); rest > 0; {
		step := min(rest, readStep)
		if len(m.buf) <= largeMessage && len(m.buf)+step > largeMessage && !m.large() {
			return fmt.Errorf("%w: too many large ones at once", errMalformed)
		}
		start := len(m.buf)
		m.buf = slices.Grow(m.buf, step)[:start+step]
		if _, err := io.ReadFull(m.from, m.buf[start:]); err != nil {
			return unexpectedEOF(err)
		}
		rest -= step
	}
	return nil
}

// unexpectedEOF replaces io.EOF, which stands for the end between two requests.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
