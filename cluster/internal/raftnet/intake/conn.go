package intake

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
)

const (
	// messageTimeout bounds the silence within a request, and the time to write a response.
	messageTimeout = 5 * time.Second
	// maxKeptBuffer is the largest buffer that a connection keeps between two requests.
	maxKeptBuffer = largeMessage
)

// The kinds of requests. A request is the byte of its kind and a value in MessagePack. The numbers are hashicorp/raft's
// (net_transport.go).
const (
	appendEntries byte = iota
	requestVote
	installSnapshot
	timeoutNow
	requestPreVote
)

// newRequest returns an empty request of a kind, or nil.
func newRequest(kind byte) any {
	switch kind {
	case appendEntries:
		return new(raft.AppendEntriesRequest)
	case requestVote:
		return new(raft.RequestVoteRequest)
	case installSnapshot:
		return new(raft.InstallSnapshotRequest)
	case timeoutNow:
		return new(raft.TimeoutNowRequest)
	case requestPreVote:
		return new(raft.RequestPreVoteRequest)
	}
	return nil
}

// Conn is an accepted connection of Raft. It replaces the library's own reader (net_transport.go,
// handleConn), which has no limits.
type Conn struct {
	*flow.LimitedConn
	paced   *flow.PacedReader
	in      *bufio.Reader
	message msgpackReader
	decoder *codec.Decoder
	out     *bufio.Writer
	encoder *codec.Encoder
}

// NewConn returns a Conn over a connection. Only one goroutine may use it, apart from Close of the flow.LimitedConn.
func NewConn(g *flow.LimitedConn) *Conn {
	paced := flow.NewPacedReader(g)
	in, out := bufio.NewReaderSize(paced, readStep), bufio.NewWriter(g)
	return &Conn{
		LimitedConn: g,
		paced:       paced,
		in:          in,
		message:     msgpackReader{from: in, large: func() bool { return g.AcquireLarge(messageTimeout) }},
		decoder:     codec.NewDecoderBytes(nil, &codec.MsgpackHandle{}),
		out:         out,
		encoder:     codec.NewEncoder(out, msgpack()),
	}
}

// msgpack returns the encoding of the library.
func msgpack() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.TimeNotBuiltin = true
	return h
}

// Next returns the next request. It blocks until one begins. The error is io.EOF when the other side has closed the
// connection between two requests. After any error the connection must be closed, with Close of the Conn.
func (c *Conn) Next() (request any, err error) {
	c.ReleaseLarge() // of the last request, which Raft has had until now
	kind, err := c.in.ReadByte()
	if err != nil {
		return nil, asEOF(err)
	}
	request = newRequest(kind)
	if request == nil {
		return nil, fmt.Errorf("%w: kind %d", errMalformed, kind)
	}
	c.paced.Begin(messageTimeout)
	if err := c.message.value(); err != nil {
		return nil, err
	}
	c.decoder.ResetBytes(c.message.buf)
	if err := c.decoder.Decode(request); err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	if cap(c.message.buf) > maxKeptBuffer {
		c.message.buf = nil
	}
	c.paced.End()
	return request, nil
}

// Close closes the connection, and frees what its last request has held.
func (c *Conn) Close() error {
	c.ReleaseLarge()
	return c.LimitedConn.Close()
}

// asEOF returns io.EOF for any way in which a connection ends.
func asEOF(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return io.EOF
}

// Answer sends the answer to the last request.
func (c *Conn) Respond(a raft.RPCResponse) error {
	if err := c.SetWriteDeadline(time.Now().Add(messageTimeout)); err != nil {
		return err
	}
	text := ""
	if a.Error != nil {
		text = a.Error.Error()
	}
	if err := c.encoder.Encode(text); err != nil {
		return err
	}
	if err := c.encoder.Encode(a.Response); err != nil {
		return err
	}
	return c.out.Flush()
}

// Snapshot returns the bytes of the snapshot that follows an InstallSnapshotRequest. A read fails
// when the snapshot stands still for stall, or arrives at less than minRate.
func (c *Conn) Snapshot(size int64, stall time.Duration) io.Reader {
	c.paced.Begin(stall)
	return io.LimitReader(c.in, size)
}
