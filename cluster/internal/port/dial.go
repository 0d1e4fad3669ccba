package port

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// dialOnce connects to a replica at one address and runs the handshake, with or without TLS.
func (p *Port) dialOnce(ctx context.Context, kind byte, id, address string, secure bool) (net.Conn, error) {
	c, err := p.connect(ctx, id, address, secure)
	if err != nil {
		return nil, err
	}
	// Abort the handshake when ctx is canceled, which happens when another address wins the race.
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	other, err := p.beginHandshake(c, kind, id)
	if err == nil {
		err = p.finishHandshake(c, id, other)
	}
	// If stop returns false, ctx was canceled. The callback above then expires the deadline, which
	// makes the connection unusable.
	if err == nil && !stop() {
		err = ctx.Err()
	}
	if err == nil {
		err = c.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, fmt.Errorf("handshake with replica %.8s… at %s: %w",
			id, address, errors.Join(err, ctx.Err(), c.Close()))
	}
	if kind == KindRaft {
		p.changeUse(c, notSendingRaft, sendingRaft)
	}
	return c, nil
}

// connect opens and tracks a connection, and completes the TLS handshake if secure is set.
func (p *Port) connect(ctx context.Context, id, address string, secure bool) (*trackedConn, error) {
	raw, err := p.dialHost(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("dial replica %.8s…: %w", id, err)
	}
	c, ok := p.track(raw, true)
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

// probeOnce returns the Hello of the replica at an address. An empty id accepts any replica.
func (p *Port) probeOnce(ctx context.Context, id, address string, secure bool) (peers.Hello, error) {
	c, err := p.connect(ctx, id, address, secure)
	if err != nil {
		return peers.Hello{}, err
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })()
	other, err := p.beginHandshake(c, kindProbe, id)
	return other.hello, err
}

// accepter is what the dialer knows about the other side after that side's first reply.
type accepter struct {
	hello peers.Hello
	claim claim
	level trust
}

// beginHandshake sends the dialer's request, and reads and authenticates the accepter's reply.
func (p *Port) beginHandshake(c *trackedConn, kind byte, id string) (accepter, error) {
	req := request{kind: kind, target: id, from: p.Local.Self(), hello: p.Local.Hello()}
	req.hello.Seeks = p.Peers.Name(id)
	req.hello.Challenge = newChallenge()
	b, err := req.encode()
	if err != nil {
		return accepter{}, err
	}
	if _, err := c.Write(b); err != nil {
		return accepter{}, hungUp(err)
	}
	var r handshakeReply
	if err := readMessage(c, &r); err != nil {
		return accepter{}, hungUp(err)
	}
	if err := r.err(); err != nil {
		return accepter{}, err
	}
	if r.Hello == nil {
		return accepter{}, errors.New("the reply does not describe the replica")
	}
	toSign := req.claim(id, r.Hello.Challenge)
	level := p.trustOf(Peer{ID: id}, kind, IsEncrypted(c), p.authenticate(c, toSign, byAccepter, r.Signature))
	if level == authenticated || level == unauthorized {
		p.keysDiffer.Store(level == unauthorized)
	}
	if level == unauthorized {
		return accepter{}, errKeysDiffer
	}
	hello, err := r.Hello.Checked()
	return accepter{hello, toSign, level}, err
}

// finishHandshake checks the accepter's start history, sends the verdict along with the dialer's
// signature, and reads the accepter's verdict on this replica.
func (p *Port) finishHandshake(c *trackedConn, id string, other accepter) error {
	me := p.Local.Self()
	var mine handshakeReply
	rejection := p.checkHistory(c, id, other.hello)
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
	var theirs handshakeReply
	if err := readMessage(c, &theirs); err != nil {
		return hungUp(err)
	}
	// Learn of the mismatch from the rejection, because without any keys this replica cannot detect
	// it by checking signatures.
	if strings.Contains(theirs.Reason, unauthenticatedText) {
		p.keysDiffer.Store(true)
		if mine.Signature == "" {
			theirs.Reason = noKeysText
		}
	}
	return p.checkReply(theirs, me.Cluster, other.level)
}

// errHungUp means that the other side closed the connection during the handshake. A replica that
// requires TLS hangs up on plaintext dialers.
var errHungUp = errors.New("the other side closed the connection without replying")

// hungUp wraps an I/O error from the handshake in errHungUp, unless the error is a timeout.
func hungUp(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fmt.Errorf("%w: %w", errHungUp, err)
}

// DialAddress connects to a replica at one address (host:port), using TLS if both sides can. It
// blocks for at most HandshakeTimeout.
func (p *Port) DialAddress(ctx context.Context, kind byte, id, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Peers.ScaleTimeout(HandshakeTimeout))
	defer cancel()
	tried := false
	dial := func(secure bool) (net.Conn, error) {
		tried = tried || secure
		return p.dialOnce(ctx, kind, id, address, secure)
	}
	c, err := negotiateTLS(p, id, dial)
	if err == nil && tried && !IsEncrypted(c) {
		p.retryTLS(id, address)
	}
	if err != nil || p.TLS == nil || tried || p.Peers.Get(id).TLS == certs.NoTLS {
		return c, err
	}
	// The handshake has just revealed that the replica speaks TLS, so upgrade.
	better, err := withTLS(p, id, dial)
	if err != nil {
		p.retryTLS(id, address)
		return c, nil
	}
	_ = c.Close()
	return better, nil
}

// Probe returns the Hello of the replica at an address. An empty id accepts any replica.
func (p *Port) Probe(ctx context.Context, id, address string) (peers.Hello, error) {
	return negotiateTLS(p, id, func(secure bool) (peers.Hello, error) { return p.probeOnce(ctx, id, address, secure) })
}
