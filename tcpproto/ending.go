package tcpproto

import (
	"errors"
	"io"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// nsqd closes its connection if a response takes more than one second. It then reconnects and
// registers everything again at its next command or PING, up to 15 s later (nsqio/nsq,
// nsqd/lookup_peer.go). A closed connection therefore does not always mean that the nsqd has
// stopped. This replica treats the nsqd as stopped only if it can rule out its own slowness as the
// cause.
const (
	// lateResponse is the response time after which an nsqd may have timed out. A process pause of
	// up to 600 ms can go undetected (see internal/lib/platform/pause), and lateResponse plus such a
	// pause is still below nsqd's one-second timeout.
	lateResponse = 350 * time.Millisecond
	// dialTime is how long a connection may have waited in the kernel before it was accepted. A
	// process pause in that period counts as a pause during the connection, because the kernel
	// accepts connections and data even while this process is paused.
	dialTime = 2 * time.Second
	// ackWait is how long a closing connection waits for the peer's TCP to acknowledge the last
	// response. A peer that closed before the response arrived sends a reset instead.
	ackWait = 200 * time.Millisecond
	// recentResponse is used on systems whose kernel cannot report acknowledgements. A response
	// that is older than this is assumed to have been received.
	recentResponse = 300 * time.Millisecond
)

// cause describes how this replica may have caused a disconnect. It is causeNone if the nsqd
// disconnected on its own.
type cause string

const (
	causeNone        cause = ""
	causeEvicted     cause = "evicted by the replica"
	causeUnavailable cause = "the replica rejected a command"
	causeBroken      cause = "the connection broke"
	causeLate        cause = "the last response was late"
	causePending     cause = "the last command was not committed in time"
	causePaused      cause = "this process was paused"
	causeUnread      cause = "the last response did not reach the client"
)

// endFacts holds what is known about the end of a connection.
type endFacts struct {
	evicted bool
	// unavailable is set if the last response was E_UNAVAILABLE.
	unavailable bool
	// invalid is set if the last response was another fatal error, so the client violated the
	// protocol.
	invalid bool
	// eof is set if the client closed the connection cleanly.
	eof  bool
	last responseKind
	// paused is set if this process was paused at any time after writing the last response that the
	// client is known to have received.
	paused bool
	// unread is set if the last response was not acknowledged, or a reset followed it.
	unread bool
}

// detachCause returns the reason to detach a session, or causeNone if it must be closed.
func detachCause(f endFacts) cause {
	switch {
	case f.evicted:
		return causeEvicted
	case f.unavailable:
		return causeUnavailable
	// Real nsqds do not violate the protocol, and nsqlookupd unlists such a client immediately.
	case f.invalid:
		return causeNone
	case !f.eof:
		return causeBroken
	case f.last == responseLate:
		return causeLate
	case f.last == responsePending:
		return causePending
	case f.paused:
		return causePaused
	case f.unread:
		return causeUnread
	}
	return causeNone
}

// responseKind classifies a response by whether the client may have given up on it.
type responseKind uint8

const (
	responseInTime responseKind = iota
	responseLate
	responsePending
)

// responseLog records when a connection's last two responses were written, which determines whether
// the client may have timed out.
type responseLog struct {
	// confirmed is when the second-to-last response was written. The client must have received that
	// response in time, because an nsqd sends one command at a time and the client has since sent
	// its next command.
	confirmed time.Time
	// written is when the last response was written.
	written time.Time
	last    responseKind
}

func newResponseLog(accepted time.Time) responseLog {
	before := accepted.Add(-dialTime)
	return responseLog{confirmed: before, written: before}
}

// wrote records a response. The first two arguments are the times when the command was read and
// when the response was written. The response counts as late if it took at least the duration in
// the third argument.
func (l *responseLog) wrote(read, now time.Time, late time.Duration, pending bool) {
	l.confirmed = l.written
	l.written = now
	switch {
	case pending:
		l.last = responsePending
	case now.Sub(read) >= late:
		l.last = responseLate
	default:
		l.last = responseInTime
	}
}

// causeOfEnd returns the reason to detach the session of a connection that failed with err, or
// causeNone if the session must be closed. It may block for up to ackWait.
func (c *conn) causeOfEnd(err error) cause {
	f := endFacts{evicted: c.evicted.Load(), eof: err == io.EOF, last: c.responses.last}
	if perr, ok := errors.AsType[*protocolError](err); ok {
		f.unavailable = perr.code == codeUnavailable
		f.invalid = !f.unavailable
	}
	f.paused = c.srv.cfg.Paused(c.responses.confirmed)
	if why := detachCause(f); why != causeNone || f.invalid {
		return why
	}
	f.unread = !c.delivered()
	f.evicted = c.evicted.Load()
	return detachCause(f)
}

// delivered reports whether the client has read the last response. It blocks for at most ackWait.
// A client that disconnects normally has already acknowledged everything, so the wait happens only
// after a fault.
func (c *conn) delivered() bool {
	if delivered, known := host.AwaitDelivery(c.srv.running, c.nc, ackWait); known {
		return delivered
	}
	return time.Since(c.responses.written) >= recentResponse
}
