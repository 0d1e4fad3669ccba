package simnet

import (
	"bytes"
	"time"
)

const (
	// minRTO and maxRTO bound the retransmission timeout, which doubles after each failure. A sender gives up
	// after maxRetransmits retransmissions, which take about 15 minutes, as Linux does.
	minRTO         = 200 * time.Millisecond
	maxRTO         = 2 * time.Minute
	maxRetransmits = 15

	// maxSegment is the payload of a full frame.
	maxSegment = frameSize - tcpHeader
	// maxTrain is the largest payload that is delivered as a single event. It applies to links that
	// have neither loss nor a bandwidth limit.
	maxTrain = 64 << 10
)

// sender is the state of the outgoing half of a stream. Positions count bytes from the start of the stream, and the FIN
// takes one position.
//
// The simulation knows the fate of each segment when it is sent, so it does not wait for timeouts to find losses. A
// randomly lost segment is simply delayed by the time that a retransmission would take. If a segment or an
// acknowledgment cannot get through at all, the sender stalls. It later starts again from the first unacknowledged
// byte.
type sender struct {
	// unacked holds the bytes that have been written but not acknowledged. ackedOffset is the
	// stream position of the first of these bytes.
	unacked     []byte
	ackedOffset int
	// next is the position of the next byte to transmit.
	next      int
	finQueued bool
	finAcked  bool

	// resume is the scheduled event that restarts transmission. It is set when the link is busy or the sender has
	// stalled.
	resume  *event
	stalled bool
	// retransmits counts the stalls since the last acknowledgment.
	retransmits int
	// stalledAt is the time of the first of those stalls.
	stalledAt time.Time
	// lastArrival is when the newest segment arrives. No later segment may arrive before this time.
	lastArrival time.Time
}

// receiver is the state of the incoming half of a stream.
type receiver struct {
	unread bytes.Buffer
	// received is the position of the next byte that is expected.
	received int
	eof      bool
	// held is true while a proxy keeps the stream's data, and its end, from the application.
	held bool
	// receivedAt is when the last packet from the peer arrived.
	receivedAt time.Time
	// probes counts the keepalive probes that the peer has not responded to.
	probes int
}

// segment is a part of a stream: data, a FIN, or neither in the case of a keepalive probe.
type segment struct {
	position int
	data     []byte
	fin      bool
}

func (c *conn) packet(payload int) packet {
	return packet{from: c.local, to: c.remote, payload: payload}
}

func (c *conn) queueFIN() {
	c.finQueued = true
	c.changed.Broadcast()
	c.pump()
}

// pump transmits as much as the link and the peer's receive window allow.
func (c *conn) pump() {
	n := c.network
	for c.err == nil && c.resume == nil && !c.finAcked && !c.process.paused() {
		offset := c.next - c.ackedOffset
		if offset > len(c.unacked) || (offset == len(c.unacked) && !c.finQueued) {
			return
		}
		s := segment{position: c.next, fin: offset == len(c.unacked)}
		size := min(len(c.unacked)-offset, maxTrain, c.window())
		if size <= 0 && !s.fin {
			return
		}
		size = max(size, 0)
		receiver, l := n.route(c.process.machine, c.packet(size))
		if receiver == nil {
			c.stall()
			return
		}
		if l.Bandwidth > 0 || l.Loss > 0 {
			size = min(size, maxSegment)
		}
		s.data = c.unacked[offset : offset+size]
		c.next += max(size, 1)

		sent, arrival := n.transmit(l, c.packet(size))
		for rto := minRTO; rto < maxRTO && l.loses(); rto *= 2 {
			arrival = arrival.Add(rto + 2*l.Delay)
		}
		c.lastArrival = later(c.lastArrival, arrival)
		n.schedule(c.lastArrival, func() { c.deliver(s, receiver) })
		if l.Bandwidth > 0 {
			// Queue one segment at a time, so that the streams on a link take turns.
			c.resumeAt(sent)
		}
	}
}

// window returns how many more bytes the peer has room for.
func (c *conn) window() int {
	if c.peer.err != nil {
		return maxTrain // Keep sending, so that the failed peer responds with a reset.
	}
	return bufferSize - c.peer.unread.Len() - (c.next - c.peer.received)
}

func (c *conn) resumeAt(t time.Time) {
	c.network.cancel(c.resume)
	c.resume = c.network.schedule(t, func() {
		c.resume = nil
		if c.stalled {
			c.stalled = false
			c.next = c.ackedOffset
		}
		c.pump()
	})
}

// stall stops transmitting until the retransmission timeout has passed.
func (c *conn) stall() {
	if c.stalled || c.err != nil {
		return
	}
	if c.retransmits == 0 {
		c.stalledAt = time.Now()
	}
	if c.retransmits > maxRetransmits || c.exceedsUserTimeout(c.stalledAt) {
		c.fail(errTimedOut)
		return
	}
	c.stalled = true
	wait := min(minRTO<<c.retransmits, maxRTO)
	if c.userTimeout > 0 {
		wait = min(wait, c.userTimeout-time.Since(c.stalledAt))
	}
	c.resumeAt(time.Now().Add(wait))
	c.retransmits++
}

func (c *conn) exceedsUserTimeout(since time.Time) bool {
	return c.userTimeout > 0 && time.Since(since) >= c.userTimeout
}

// deliver handles the arrival of one of c's segments at a machine, and sends the acknowledgment or the reset.
func (c *conn) deliver(s segment, at *Machine) {
	n, peer := c.network, c.peer
	isProbe := len(s.data) == 0 && !s.fin
	accepted := at == peer.process.machine && peer.receive(s)
	if accepted && len(s.data) > 0 {
		peer.mayHold(n.link(c.process.machine, at), len(c.unacked))
	}
	response := c.packet(0).reply()
	back, l := n.route(at, response)
	if back != c.process.machine {
		if !isProbe {
			c.stall()
		}
		return
	}
	_, arrival := n.transmit(l, response)
	if !accepted {
		n.schedule(later(arrival, peer.lastArrival), func() { c.fail(errReset) })
		return
	}
	upTo := peer.received
	n.schedule(arrival, func() { c.acknowledge(upTo) })
}

// receive takes in a segment from the peer. It returns false if the kernel responds with a reset.
func (c *conn) receive(s segment) bool {
	if c.err != nil {
		return false
	}
	if c.released && !s.fin {
		c.fail(errReset)
		return false
	}
	c.receivedAt = time.Now()
	c.probes = 0
	// A retransmission may repeat bytes that have already arrived.
	switch seen := c.received - s.position; {
	case s.fin && seen == 0:
		c.eof = true
		c.received++
	case seen >= 0 && seen < len(s.data):
		c.unread.Write(s.data[seen:])
		c.received += len(s.data) - seen
	}
	c.changed.Broadcast()
	return true
}

// mayHold decides at random whether a proxy holds the stream back, when data arrives from a
// sender that has size bytes in flight.
func (c *conn) mayHold(l *link, size int) {
	n, p := c.network, l.Proxy
	if p.Holds == 0 || c.held || size < p.MinSize || l.random.Float64() >= p.Holds {
		return
	}
	c.held = true
	n.schedule(time.Now().Add(time.Duration(l.random.Int64N(int64(p.MaxDelay)+1))), func() {
		c.held = false
		c.changed.Broadcast()
	})
}

// acknowledge records that the peer has received everything before a position.
func (c *conn) acknowledge(upTo int) {
	if c.err != nil {
		return
	}
	c.receivedAt = time.Now()
	c.probes = 0
	if upTo <= c.ackedOffset {
		return
	}
	if count := upTo - c.ackedOffset; count < len(c.unacked) {
		c.unacked = c.unacked[count:]
	} else {
		c.finAcked = count > len(c.unacked)
		c.unacked = nil
	}
	c.ackedOffset = upTo
	c.next = max(c.next, upTo)
	c.retransmits = 0
	c.changed.Broadcast()
	c.forgetIfDone()
}

// forgetIfDone removes a socket from its machine once it has been released and has nothing left to send.
func (c *conn) forgetIfDone() {
	if c.released && c.finAcked {
		delete(c.process.machine.conns, c)
	}
}

// probe runs when the keepalive timer expires.
func (c *conn) probe() {
	n := c.network
	next := time.Now().Add(c.keepAlive.Interval)
	switch idleAt := c.receivedAt.Add(c.keepAlive.Idle); {
	case !expired(idleAt):
		next = idleAt
	case c.stalled: // With data in flight, the retransmission limit applies instead.
	case c.probes >= c.keepAlive.Count, c.probes > 0 && c.exceedsUserTimeout(c.receivedAt):
		c.fail(errTimedOut)
		return
	default:
		c.probes++
		n.send(c.process.machine, c.packet(0), func(at *Machine) { c.deliver(segment{}, at) })
	}
	c.keepAliveTimer = n.schedule(next, c.probe)
}

// abort fails the connection and sends the peer a reset, which is not retransmitted.
func (c *conn) abort() {
	if c.err != nil {
		return
	}
	n := c.network
	if receiver, l := n.route(c.process.machine, c.packet(0)); receiver == c.peer.process.machine {
		_, arrival := n.transmit(l, c.packet(0))
		n.schedule(later(arrival, c.lastArrival), func() { c.peer.fail(errReset) })
	}
	c.fail(errReset)
}

// fail closes this end of the connection with an error, without notifying the peer.
func (c *conn) fail(err error) {
	if c.err != nil {
		return
	}
	c.err = err
	c.unacked = nil
	c.network.cancel(c.resume)
	c.network.cancel(c.keepAliveTimer)
	delete(c.process.machine.conns, c)
	c.changed.Broadcast()
	c.peer.pump() // Model the peer's window probe, which reveals the failure.
}
