package port

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// acceptHandshake reads and answers the greeting of a dialer, and returns it.
func (p *Port) acceptHandshake(c *trackedConn) (request, error) {
	if err := c.SetDeadline(time.Now().Add(p.peers.ScaleTimeout(HandshakeTimeout))); err != nil {
		return request{}, err
	}
	g, err := readRequest(c)
	if errors.Is(err, errLegacyVersion) {
		_, _ = c.Write(appendString(nil, err.Error())) // it may have hung up
	}
	if err != nil {
		return g, err
	}
	claimsNew := g.from.Cluster == "" && g.kind == KindCall && p.requiresAuth("") // Raft tells whether it is a server
	if (g.kind == KindRaft || g.kind == KindJournal || claimsNew) && !p.awaitServing() {
		return g, net.ErrClosed
	}
	// returned as it is, because the dialer may hang up first, and one refusal has one text
	if err := p.answer(c, g); err != nil {
		return g, err
	}
	return g, c.SetDeadline(time.Time{})
}

// awaitServing blocks until Begun is closed. It returns false after HandshakeTimeout, or when the port closes.
func (p *Port) awaitServing() bool {
	t := time.NewTimer(p.peers.ScaleTimeout(HandshakeTimeout))
	defer t.Stop()
	select {
	case <-p.serving:
		return true
	case <-p.running.Done():
	case <-t.C:
	}
	return false
}

// answer accepts or refuses a dialer, and tells it so.
func (p *Port) answer(c *trackedConn, g request) error {
	rejection := p.admit(g)
	if rejection != nil {
		p.noteMisdirected(c, g)
		return p.reject(c, g, rejection)
	}
	mine := p.local.Hello()
	mine.Challenge = newChallenge()
	toSign := g.claim(p.local.Self().ID, mine.Challenge)
	if err := sendReply(c, reply{Hello: &mine, Signature: p.sign(toSign, byAccepter)}); err != nil ||
		g.kind == kindProbe {
		return err
	}
	var theirs reply
	if err := readMessage(c, &theirs); err != nil {
		return fmt.Errorf("read the dialer's answer: %w", err)
	}
	is := p.trustOf(g.from, g.kind, IsEncrypted(c), p.isSigned(toSign, byDialer, theirs.Signature))
	if err := p.checkReply(theirs, g.from.Cluster, is); err != nil {
		return err
	}
	switch is {
	case unauthorized:
		rejection = ErrUnauthenticated
	case stranger: // the book has no room for all that is invented
		c.setPeer(g.from.ID, g.hello.NewestStart(), false)
	default:
		rejection = p.checkHistory(c, g.from.ID, g.hello, is)
	}
	if rejection != nil {
		return p.reject(c, g, rejection)
	}
	return sendReply(c, reply{})
}

// admit returns an error unless the accepter is the replica and of the cluster that the dialer
// wants to reach. If Raft of a cluster calls this replica, which is of none, admit makes it part of
// that cluster first, see Local.Invited.
func (p *Port) admit(g request) error {
	me, from := p.local.Self(), g.from
	switch {
	case p.partitioned(from.ID):
		return ErrPartitioned
	case !slices.Contains([]byte{KindRaft, KindJournal, KindCall, kindProbe}, g.kind):
		return fmt.Errorf("connection of unknown kind %q", g.kind)
	case g.target == "" && g.kind == kindProbe: // it asks which replica listens here
		return nil
	case g.target != me.ID:
		return wrongTarget("meant for replica %.8s…, this is %.8s…", g.target, me.ID)
	case me.Cluster != "" && from.Cluster != "" && me.Cluster != from.Cluster:
		return wrongTarget("replica %.8s… is of cluster %.8s…, this one of %.8s…", from.ID, from.Cluster, me.Cluster)
	case from.Cluster == "" && g.kind != KindCall:
		// This holds even while this replica is of no cluster. Raft keeps its connections, and over one that was opened
		// before the cluster was formed, this replica would never hear the cluster's id.
		return fmt.Errorf("replica %.8s… is of no cluster", from.ID)
	case me.Cluster == "" && from.Cluster != "" && g.kind == KindRaft:
		if invited := p.served().Invited; invited != nil {
			return invited(from.Cluster)
		}
	}
	return nil
}

// noteMisdirected remembers a replica of a cluster that has sought another one here over TLS, if this
// replica is of none. This one may have lost its data, and then it can ask there for the keys
// without which gossip does not work.
func (p *Port) noteMisdirected(c *trackedConn, g request) {
	if p.local.Self().Cluster != "" || g.from.Cluster == "" || g.hello.Address == "" || !IsEncrypted(c) {
		return
	}
	if p.peers.AddAddress(g.from.ID, g.hello.Address) {
		p.connected(g.from.ID)
	}
}

// refuse tells a dialer why it is refused, and returns that.
func (p *Port) reject(c net.Conn, g request, rejection error) error {
	return errors.Join(rejection, sendReply(c, rejectionReply(rejection, p.local.Self(), g.from)))
}
