package wire

import (
	"errors"
	"fmt"
	"net"
	"time"
)

// acceptGreeting reads and answers the greeting of a dialer, and returns it.
func (p *Port) acceptGreeting(c *trackedConn) (greeting, error) {
	if err := c.SetDeadline(time.Now().Add(p.Book.ScaleTimeout(greetingTimeout))); err != nil {
		return greeting{}, err
	}
	g, err := readGreeting(c)
	if errors.Is(err, errFirstRelease) {
		_, _ = c.Write(appendText(nil, err.Error())) // it may have hung up
	}
	if err != nil {
		return g, err
	}
	claimsNew := g.from.Cluster == "" && g.kind == KindCall && p.demandsProof("") // Raft tells whether it is a server
	if (g.kind == KindRaft || g.kind == KindJournal || claimsNew) && !p.waitBegun() {
		return g, net.ErrClosed
	}
	// returned as it is, because the dialer may hang up first, and one refusal has one text
	if err := p.answer(c, g); err != nil {
		return g, err
	}
	return g, c.SetDeadline(time.Time{})
}

// waitBegun blocks until Begun is closed. It returns false after greetingTimeout, or when the port closes.
func (p *Port) waitBegun() bool {
	t := time.NewTimer(p.Book.ScaleTimeout(greetingTimeout))
	defer t.Stop()
	select {
	case <-p.Begun:
		return true
	case <-p.running.Done():
	case <-t.C:
	}
	return false
}

// answer accepts or refuses a dialer, and tells it so.
func (p *Port) answer(c *trackedConn, g greeting) error {
	refusal := p.admit(g)
	if refusal != nil {
		p.noteSeeker(c, g)
		return p.refuse(c, g, refusal)
	}
	mine := p.self.Hello()
	mine.Challenge = newChallenge()
	toSign := g.claim(p.self.Self().ID, mine.Challenge)
	if err := sendAnswer(c, greetingAnswer{Hello: &mine, Signature: p.sign(toSign, byAccepter)}); err != nil ||
		g.kind == kindProbe {
		return err
	}
	var theirs greetingAnswer
	if err := readMessage(c, &theirs); err != nil {
		return fmt.Errorf("read the dialer's answer: %w", err)
	}
	is := p.trustIn(g.from, g.kind, isEncrypted(c), p.isSigned(toSign, byDialer, theirs.Signature))
	if err := p.checkAnswer(theirs, g.from.Cluster, is); err != nil {
		return err
	}
	switch is {
	case lacksProof:
		refusal = errUnproved
	case stranger: // the book has no room for all that is invented
		c.setPeer(g.from.ID, g.hello.NewestStart(), false)
	default:
		refusal = p.judge(c, g.from.ID, g.hello, is)
	}
	if refusal != nil {
		return p.refuse(c, g, refusal)
	}
	return sendAnswer(c, greetingAnswer{})
}

// admit returns an error unless the accepter is the replica and of the cluster that the dialer
// wants to reach. If Raft of a cluster calls this replica, which is of none, admit makes it part of
// that cluster first, see Local.Invited.
func (p *Port) admit(g greeting) error {
	me, from := p.self.Self(), g.from
	switch {
	case p.Cut != nil && p.Cut(from.ID):
		return ErrCut
	case p.Handle[g.kind] == nil:
		return fmt.Errorf("connection of unknown kind %q", g.kind)
	case g.target == "" && g.kind == kindProbe: // it asks which replica listens here
		return nil
	case g.target != me.ID:
		return refuseTarget("meant for replica %.8s…, this is %.8s…", g.target, me.ID)
	case me.Cluster != "" && from.Cluster != "" && me.Cluster != from.Cluster:
		return refuseTarget("replica %.8s… is of cluster %.8s…, this one of %.8s…", from.ID, from.Cluster, me.Cluster)
	case from.Cluster == "" && g.kind != KindCall:
		// This holds even while this replica is of no cluster. Raft keeps its connections, and over one that was opened
		// before the cluster was formed, this replica would never hear the cluster's id.
		return fmt.Errorf("replica %.8s… is of no cluster", from.ID)
	case me.Cluster == "" && from.Cluster != "" && g.kind == KindRaft:
		return p.self.Invited(from.Cluster)
	}
	return nil
}

// noteSeeker remembers a replica of a cluster that has sought another one here over TLS, if this
// replica is of none. This one may have lost its data, and then it can ask there for the keys
// without which gossip does not work.
func (p *Port) noteSeeker(c *trackedConn, g greeting) {
	if p.self.Self().Cluster != "" || g.from.Cluster == "" || g.hello.Address == "" || !isEncrypted(c) {
		return
	}
	if p.Book.AddAddress(g.from.ID, g.hello.Address) {
		p.Connected(g.from.ID)
	}
}

// refuse tells a dialer why it is refused, and returns that.
func (p *Port) refuse(c net.Conn, g greeting, refusal error) error {
	return errors.Join(refusal, sendAnswer(c, refusalAnswer(refusal, p.self.Self(), g.from)))
}
