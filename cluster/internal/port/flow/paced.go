package flow

import (
	"net"
	"time"
)

// MinRate is the lowest average rate at which a message may arrive, in bytes per second. Its only
// purpose is to stop a peer from holding memory forever by trickling bytes. A link this slow could
// not even carry the heartbeats.
const MinRate = 1 << 10

// PacedReader reads messages from a connection with a deadline on progress instead of on the whole
// message, so that a message of any size can cross a slow link. Between messages the reader has no
// deadline.
type PacedReader struct {
	conn net.Conn

	// stall is the longest silence allowed within the current message. The field is zero between
	// messages.
	stall    time.Duration
	begun    time.Time
	received int64
}

// NewPacedReader returns a reader that owns the read deadline of conn.
func NewPacedReader(conn net.Conn) *PacedReader { return &PacedReader{conn: conn} }

// Begin starts a message. Until End is called, a read fails if no byte arrives within the stall
// duration, or if the message arrives more slowly than MinRate.
func (p *PacedReader) Begin(stall time.Duration) {
	*p = PacedReader{
		conn:  p.conn,
		stall: stall,
		begun: time.Now(),
	}
}

// End ends the current message.
func (p *PacedReader) End() {
	p.stall = 0
	_ = p.conn.SetReadDeadline(time.Time{}) // If the connection is closed, the next read reports it.
}

// Read implements io.Reader.
func (p *PacedReader) Read(b []byte) (int, error) {
	if p.stall > 0 {
		due := p.begun.Add(2*p.stall + time.Duration(p.received)*(time.Second/MinRate))
		if silent := time.Now().Add(p.stall); silent.Before(due) {
			due = silent
		}
		if err := p.conn.SetReadDeadline(due); err != nil {
			return 0, err
		}
	}
	n, err := p.conn.Read(b)
	p.received += int64(n)
	return n, err
}
