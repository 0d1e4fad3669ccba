package port

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// tlsRetryInterval is how often TLS is tried again with a replica whose TLS handshake has failed.
const tlsRetryInterval = time.Minute

// tlsError is the failure of a TLS connection. It wraps no other error, because a refused certificate must not count as a
// hang-up.
type tlsError struct {
	reason string
	begun  bool   // the other side speaks TLS
	kind   string // as in findings.Report.Refused
}

// failureReason returns why a handshake has failed, as in findings.Report.Refused.
func failureReason(err error) string {
	switch theirs, ours := certs.HasExpired(err); {
	case theirs:
		return findings.Expired
	case ours:
		return findings.SeenExpired
	}
	return findings.Certificate
}

// Error implements error.
func (e *tlsError) Error() string { return "TLS: " + e.reason }

// DialAddress connects to a replica at one address (host:port), see either. It blocks for HandshakeTimeout at most.
func (p *Port) DialAddress(ctx context.Context, kind byte, id, address string) (net.Conn, error) {
	if p.partitioned(id) {
		return nil, ErrPartitioned
	}
	ctx, cancel := context.WithTimeout(ctx, p.peers.ScaleTimeout(HandshakeTimeout))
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
	if err != nil || p.tls == nil || tried || p.peers.Get(id).TLS == certs.NoTLS {
		return c, err
	}
	better, err := withTLS(p, id, dial) // the replica has just said that it speaks TLS
	if err != nil {
		p.retryTLS(id, address)
		return c, nil
	}
	_ = c.Close()
	return better, nil
}

// Probe returns the Hello of the replica at an address. id may be "" for any replica.
func (p *Port) Probe(ctx context.Context, id, address string) (peers.Hello, error) {
	return negotiateTLS(p, id, func(secure bool) (peers.Hello, error) { return p.probeOnce(ctx, id, address, secure) })
}

// either connects to a replica with or without TLS. If TLS is preferred but not required, it tries
// both: TLS first if the replica is known to speak it. So a replica with a wrong certificate stays
// in the cluster until TLS is required.
func negotiateTLS[T any](p *Port, id string, dial func(secure bool) (T, error)) (T, error) {
	var failed *tlsError
	switch {
	case p.tls == nil:
		result, err := dial(false)
		if errors.Is(err, errHungUp) && p.peers.Get(id).TLS == certs.RequiresTLS {
			p.warnTLS(id, "it has -cluster-tls=require: start this replica with -cluster-tls=prefer")
		}
		return result, err
	case p.tls.Required:
		return withTLS(p, id, dial)
	case p.peers.Get(id).TLS != certs.NoTLS:
		result, err := withTLS(p, id, dial)
		if errors.As(err, &failed) {
			return dial(false)
		}
		return result, err
	}
	result, err := dial(false)
	if !errors.Is(err, errHungUp) {
		return result, err
	}
	secure, then := withTLS(p, id, dial) // the replica may require TLS
	if errors.As(then, &failed) && !failed.begun {
		return result, err
	}
	return secure, then
}

// withTLS calls dial for a TLS connection. It logs why TLS fails, because the other side cannot always know.
func withTLS[T any](p *Port, id string, dial func(secure bool) (T, error)) (T, error) {
	result, err := dial(true)
	if certs.IsAlert(err) { // TLS 1.3 tells a client of a refused certificate after the handshake
		reason, _ := certs.ForReplicas.ExplainServer(err)
		err = fmt.Errorf("dial replica %.8s…: %w", id, &tlsError{reason, true, failureReason(err)})
	}
	var failed *tlsError
	// Replicas that speak TLS also end handshakes when they stop.
	if errors.As(err, &failed) && id != "" && (failed.begun || p.tls.Required && p.peers.Get(id).TLS == certs.NoTLS) {
		p.warnTLS(id, failed.reason)
	}
	return result, err
}

// warnTLS logs why a replica cannot be reached with TLS, or not without it, once a minute for each replica.
func (p *Port) warnTLS(id, reason string) {
	if _, ok := p.repeats.Pass(time.Now(), "TLS "+id); ok {
		p.log.Warn("cluster port: cannot agree with a replica on TLS",
			"name", p.peers.Name(id), "id", id, "reason", reason)
	}
}

// encrypt does the handshake of a dialled connection. If the handshake fails, it closes c. Only
// Close may be called at the same time.
func (c *trackedConn) encrypt(ctx context.Context, id, address string) error {
	secure := tls.Client(c.socket, c.port.tls.Client())
	err := secure.HandshakeContext(ctx)
	if err == nil {
		c.Conn = secure
		return nil
	}
	_ = c.Close()
	// the port may close it at any time, see Drop
	if ctx.Err() == nil && !c.port.IsClosed() && !errors.Is(err, net.ErrClosed) {
		reason, begun := certs.ForReplicas.ExplainServer(err)
		err = &tlsError{reason, begun, failureReason(err)}
	}
	return fmt.Errorf("dial replica %.8s… at %s: %w", id, address, err)
}

// DescribeTLS returns what this replica speaks with others, and the certificate that it shows.
func (p *Port) DescribeTLS() api.ClusterTLS {
	d := api.ClusterTLS{Mode: api.TLSMode(p.tls.Use().String()), Plain: len(p.withoutTLS())}
	if p.tls == nil {
		return d
	}
	leaf := p.tls.Leaf()
	d.Cert, d.Issuer, d.Until = leaf.Subject.CommonName, leaf.Issuer.CommonName, leaf.NotAfter
	return d
}

// withoutTLS returns the ids of the replicas that have a plain connection with this one.
func (p *Port) withoutTLS() map[string]bool {
	plain := map[string]bool{}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.open.All() {
		if c.isPlain() {
			plain[c.id] = true
		}
	}
	return plain
}

// DropPlain closes the plain connections with replicas that speak TLS. It is called for new
// certificates, which may make TLS possible.
func (p *Port) DropPlain() { p.dropPlain(func(string) bool { return true }) }

// dropPlain does that for the replicas whose ids match.
func (p *Port) dropPlain(match func(id string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open.CloseIf(func(c *trackedConn) bool {
		return c.isPlain() && match(c.id) && p.peers.Get(c.id).TLS != certs.NoTLS
	})
}

// retryTLS closes the plain connections with a replica once TLS works with it. The handshake that
// failed may only have been late, and connections stay open for long.
func (p *Port) retryTLS(id, address string) {
	if _, inFlight := p.tlsRetries.LoadOrStore(id, true); inFlight {
		return
	}
	p.wg.Go(func() {
		defer p.tlsRetries.Delete(id)
		for await.Sleep(p.running, tlsRetryInterval) {
			ctx, cancel := context.WithTimeout(p.running, p.peers.ScaleTimeout(HandshakeTimeout))
			_, err := p.probeOnce(ctx, id, address, true)
			cancel()
			if err == nil {
				p.dropPlain(func(other string) bool { return other == id })
			}
			if err == nil || !p.withoutTLS()[id] {
				return
			}
		}
	})
}
