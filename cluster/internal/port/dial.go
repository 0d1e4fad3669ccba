package port

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

// dialOnce connects to a replica at one address, with or without TLS.
func (p *Port) dialOnce(ctx context.Context, kind byte, id, address string, secure bool) (net.Conn, error) {
	c, err := p.connect(ctx, id, address, secure)
	if err != nil {
		return nil, err
	}
	// The end of the context ends the greeting, because another address may have answered first.
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	other, err := p.beginHandshake(c, kind, id)
	if err == nil {
		err = p.finishHandshake(c, id, other)
	}
	if err == nil && !stop() { // the context has ended, so the deadline is or will be set
		err = ctx.Err()
	}
	if err == nil {
		err = c.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, fmt.Errorf("greet replica %.8s… at %s: %w", id, address, errors.Join(err, ctx.Err(), c.Close()))
	}
	return c, nil
}

// connect opens and tracks a connection without a greeting. The end of the context also ends a TLS handshake.
func (p *Port) connect(ctx context.Context, id, address string, secure bool) (*trackedConn, error) {
	raw, err := p.dialHost(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("dial replica %.8s…: %w", id, err)
	}
	c, ok := p.track(raw)
	if !ok {
		return nil, net.ErrClosed
	}
	if secure {
		if err := c.encrypt(ctx, id, address); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// probeOnce returns the Hello of the replica at an address. id may be "" for any replica.
func (p *Port) probeOnce(ctx context.Context, id, address string, secure bool) (peers.Hello, error) {
	if p.partitioned(id) {
		return peers.Hello{}, ErrPartitioned
	}
	c, err := p.connect(ctx, id, address, secure)
	if err != nil {
		return peers.Hello{}, err
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })()
	is, err := p.beginHandshake(c, kindProbe, id)
	return is.hello, err
}

// accepter is what a dialer knows of the other side after the second message.
type accepter struct {
	hello peers.Hello
	claim claim // that the dialer has to sign
	is    trust
}

// greet sends the greeting of a dialer, and returns the answer of the accepter.
func (p *Port) beginHandshake(c *trackedConn, kind byte, id string) (accepter, error) {
	g := request{kind: kind, target: id, from: p.local.Self(), hello: p.local.Hello()}
	g.hello.Challenge = newChallenge()
	b, err := g.encode()
	if err != nil {
		return accepter{}, err
	}
	if _, err := c.Write(b); err != nil {
		return accepter{}, hungUp(err)
	}
	var a reply
	if err := readMessage(c, &a); err != nil {
		return accepter{}, hungUp(err)
	}
	if err := a.err(); err != nil {
		return accepter{}, err
	}
	if a.Hello == nil {
		return accepter{}, errors.New("the answer does not describe the replica")
	}
	toSign := g.claim(id, a.Hello.Challenge)
	is := p.trustOf(Peer{ID: id}, kind, IsEncrypted(c), p.isSigned(toSign, byAccepter, a.Signature))
	if is == authenticated || is == unauthorized {
		p.keysDiffer.Store(is == unauthorized)
	}
	if is == unauthorized {
		return accepter{}, errKeysDiffer
	}
	hello, err := a.Hello.Checked()
	return accepter{hello, toSign, is}, err
}

// finishHandshake judges the accepter of a connection, tells it the result, and reads how it judges this replica.
func (p *Port) finishHandshake(c *trackedConn, id string, other accepter) error {
	me := p.local.Self()
	var mine reply
	rejection := p.checkHistory(c, id, other.hello, other.is)
	if rejection != nil {
		mine = rejectionReply(rejection, me, me)
	}
	mine.Signature = p.sign(other.claim, byDialer)
	err := sendReply(c, mine)
	if rejection != nil {
		return errors.Join(rejection, err)
	}
	if err != nil {
		return hungUp(err)
	}
	var theirs reply
	if err := readMessage(c, &theirs); err != nil {
		return hungUp(err)
	}
	return p.checkReply(theirs, me.Cluster, other.is)
}

// errHungUp means that the other side closed the connection instead of answering. A replica does so if it requires TLS.
var errHungUp = errors.New("it closed the connection without an answer")

// hungUp wraps the error of a greeting in errHungUp, unless it is a timeout.
func hungUp(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fmt.Errorf("%w: %w", errHungUp, err)
}
