package port

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// revoke closes the connections that match. It does not block, and the caller must hold p.mu.
//
// A connection over which this replica sends Raft requests to a server stays open until it has been
// replaced, for at most HandshakeTimeout. A leader can lose all such connections at once, and on a
// slow link new handshakes would outlast its lease.
func (p *Port) revoke(match func(*trackedConn) bool) {
	for _, c := range p.open.All() {
		switch {
		case c.raft == beingReplaced || !match(c):
		case c.raft == sendingRaft && p.isKnownServer(c.id):
			c.raft = beingReplaced
			c.replaced = make(chan struct{})
			p.wg.Go(func() { p.replace(c) })
		default:
			_ = c.Close()
		}
	}
}

// raftUse says how a connection serves this replica's own Raft requests.
type raftUse int

const (
	// notSendingRaft is a connection that was accepted, is of another kind, or is still in its
	// handshake.
	notSendingRaft raftUse = iota
	sendingRaft
	// beingReplaced is a revoked connection whose replacement is being dialed.
	beingReplaced
	// spare is a replacement that Dial has not returned yet.
	spare
)

// replace dials a spare connection for the next call of Dial, and then closes old, whether or not
// the dial has succeeded. It closes the spare too if nobody takes it within HandshakeTimeout.
func (p *Port) replace(old *trackedConn) {
	timeout := p.Peers.ScaleTimeout(HandshakeTimeout)
	closeOld := sync.OnceFunc(func() {
		_ = old.Close()
		close(old.replaced)
	})
	// A dial can outlast its timeout while it writes peers.json.
	defer time.AfterFunc(timeout, closeOld).Stop()
	conn, err := p.dialNew(p.running, KindRaft, old.id)
	c, ok := layerOf[*trackedConn](conn)
	ready := err == nil && ok && p.changeUse(c, sendingRaft, spare)
	closeOld()
	if !ready {
		return
	}
	await.Sleep(p.running, timeout)
	if p.changeUse(c, spare, notSendingRaft) {
		_ = c.Close()
	}
}

// AwaitReplacements blocks until this replica has stopped using its revoked Raft connections to the
// replica with the given ID, which takes at most HandshakeTimeout. It returns an error only if ctx
// ends first.
func (p *Port) AwaitReplacements(ctx context.Context, id string) error {
	var pending []chan struct{}
	p.mu.Lock()
	for _, c := range p.open.All() {
		if c.raft == beingReplaced && c.id == id {
			pending = append(pending, c.replaced)
		}
	}
	p.mu.Unlock()
	for _, replaced := range pending {
		select {
		case <-replaced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// takeSpare returns a spare Raft connection to a replica, if there is one.
func (p *Port) takeSpare(id string) (net.Conn, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.open.All() {
		if c.raft == spare && c.id == id {
			c.raft = sendingRaft
			return c, true
		}
	}
	return nil, false
}

// changeUse is a compare-and-swap on c.raft.
func (p *Port) changeUse(c *trackedConn, from, to raftUse) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.raft != from {
		return false
	}
	c.raft = to
	return true
}
