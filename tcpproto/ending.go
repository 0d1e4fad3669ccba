package tcpproto

import (
	"errors"
	"io"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/host"
)

// nsqd waits one second for an answer. Then it closes its connection, and connects again and registers everything
// at its next command or PING, up to 15 s later (nsqio/nsq, nsqd/lookup_peer.go). So the end of a connection means
// that the nsqd has stopped only if this replica cannot have caused it.
const (
	// lateAnswer is the time from reading a command to having written its answer after which nsqd may have
	// given up. Together with the longest pause that is not noticed (600 ms, internal/platform/pause) it is less than
	// the second that nsqd waits.
	lateAnswer = 350 * time.Millisecond
	// dialTime is how long before accept an nsqd may have connected and still wait for an answer. While this
	// process is paused, the kernel accepts connections and data for it.
	dialTime = 2 * time.Second
	// ackWait is how long the end of a connection waits until the peer acknowledges the last answer. A peer that
	// had closed the connection before the answer arrived resets it instead.
	ackWait = 200 * time.Millisecond
	// recentAnswer is the age at which the last answer counts as received, on systems whose kernel does not
	// tell.
	recentAnswer = 300 * time.Millisecond
)

// cause describes how this replica may have caused the end of a connection. It is causeNone if the nsqd has ended
// it.
type cause string

const (
	causeNone        cause = ""
	causeEvicted     cause = "the replica evicted it"
	causeUnavailable cause = "the replica refused a command"
	causeBroken      cause = "the connection broke"
	causeLate        cause = "the last answer came late"
	causePending     cause = "the last command was not committed in time"
	causePaused      cause = "this process was paused"
	causeUnread      cause = "the last answer did not reach the client"
)

// endFacts holds what is known about the end of a connection.
type endFacts struct {
	evicted     bool
	unavailable bool // the end follows an answer E_UNAVAILABLE
	invalid     bool // the end follows another fatal answer: the client broke the protocol
	eof         bool // the client has closed the connection, which did not break
	last        answerKind
	paused      bool // this process was paused after the last answer that has certainly arrived
	unread      bool // the last answer was not acknowledged, or a reset followed it
}

// detachCause returns the reason to detach a session, or causeNone if it must be closed.
func detachCause(f endFacts) cause {
	switch {
	case f.evicted:
		return causeEvicted
	case f.unavailable:
		return causeUnavailable
	case f.invalid: // nsqds do not break the protocol, and nsqlookupd unlists at once
		return causeNone
	case !f.eof:
		return causeBroken
	case f.last == answerLate:
		return causeLate
	case f.last == answerPending:
		return causePending
	case f.paused:
		return causePaused
	case f.unread:
		return causeUnread
	}
	return causeNone
}

// answerKind is the way in which a command was answered.
type answerKind uint8

const (
	answerInTime answerKind = iota
	answerLate
	answerPending
)

// answerLog records when the last answers of a connection were written. From that follows whether its client may
// have given up.
type answerLog struct {
	// proven is the time when the answer before the last was written. The client has received that answer in
	// time, because it has sent another command. An nsqd sends one command at a time, and closes the connection
	// when it waits too long.
	proven time.Time
	// answered is the time when the last answer was written.
	answered time.Time
	last     answerKind
}

func newAnswerLog(accepted time.Time) answerLog {
	before := accepted.Add(-dialTime)
	return answerLog{proven: before, answered: before}
}

// wrote records that a command, read at the time read, was answered now. The answer is late if that took at least
// late.
func (l *answerLog) wrote(read, now time.Time, late time.Duration, pending bool) {
	l.proven, l.answered = l.answered, now
	switch {
	case pending:
		l.last = answerPending
	case now.Sub(read) >= late:
		l.last = answerLate
	default:
		l.last = answerInTime
	}
}

// causeOfEnd returns the reason to detach the session after its connection has ended with err, or causeNone. It may
// wait for ackWait.
func (c *conn) causeOfEnd(err error) cause {
	f := endFacts{evicted: c.evicted.Load(), eof: err == io.EOF, last: c.answers.last}
	var perr *protocolError
	if errors.As(err, &perr) {
		f.unavailable = perr.code == codeUnavailable
		f.invalid = !f.unavailable
	}
	f.paused = c.srv.cfg.Paused(c.answers.proven)
	if why := detachCause(f); why != causeNone || f.invalid {
		return why
	}
	f.unread = !c.delivered()
	f.evicted = c.evicted.Load()
	return detachCause(f)
}

// delivered reports whether the client has read the last answer. It waits for ackWait at most.
//
// A peer resets the connection if it closes its socket with an unread answer, and if an answer arrives after the
// close. So an answer was read if it was acknowledged and no reset followed. A client that closes the connection
// by itself has acknowledged everything before, so this waits only after a fault.
func (c *conn) delivered() bool {
	first, wait := time.Now(), time.Millisecond
	for {
		switch c.peerState() {
		case peerHasAll:
			return true
		case peerReset:
			return false
		case peerUnknown:
			return time.Since(c.answers.answered) >= recentAnswer
		}
		if time.Since(first) >= ackWait || c.srv.running.Err() != nil {
			return false
		}
		await.Sleep(c.srv.running, wait)
		wait = min(2*wait, ackWait/10)
	}
}

// peerState reports whether the client has acknowledged everything that was written to the connection.
func (c *conn) peerState() peerState {
	simulated, ok := socketOf(c.nc).(host.SendQueuer)
	if !ok {
		return peerStateOf(c.nc)
	}
	switch unacked, reset := simulated.SendQueue(); {
	case reset:
		return peerReset
	case unacked > 0:
		return peerPending
	}
	return peerHasAll
}

// socketOf returns the connection below TLS.
func socketOf(nc net.Conn) net.Conn {
	for {
		upper, ok := nc.(interface{ NetConn() net.Conn })
		if !ok {
			return nc
		}
		nc = upper.NetConn()
	}
}

// peerState is the kernel's knowledge of the answers that were written to a socket.
type peerState uint8

const (
	peerHasAll  peerState = iota // all are acknowledged, and no reset has arrived
	peerPending                  // some are not acknowledged yet
	peerReset                    // the peer has reset the connection
	peerUnknown                  // the kernel does not tell
)
