package port

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// tlsRetryInterval is how often TLS is tried again with a replica whose TLS handshake has failed.
const tlsRetryInterval = time.Minute

// tlsError is a failed TLS handshake. It deliberately wraps no other error, so that a rejected
// certificate is not mistaken for errHungUp.
type tlsError struct {
	reason string
	// begun is set if the other side responded with TLS at all.
	begun bool
	// kind classifies the failure for diag.Report.ConnectFailures.
	kind string
}

// failureReason classifies a TLS handshake error for diag.Report.ConnectFailures.
func failureReason(err error) string {
	switch theirs, ours := certs.HasExpired(err); {
	case theirs:
		return diag.Expired
	case ours:
		return diag.SeenExpired
	}
	return diag.Certificate
}

func (e *tlsError) Error() string { return "TLS: " + e.reason }

// negotiateTLS calls dial with or without TLS, according to the TLS mode. If TLS is preferred but
// not required, negotiateTLS tries one way and falls back to the other. TLS comes first if the
// replica is known to support it. A replica with a bad certificate therefore stays in the cluster
// until TLS is required.
func negotiateTLS[T any](p *Port, id string, dial func(secure bool) (T, error)) (T, error) {
	var failed *tlsError
	switch {
	case p.TLS == nil:
		result, err := dial(false)
		if errors.Is(err, errHungUp) && p.Peers.Get(id).TLS == certs.RequiresTLS {
			p.warnTLS(id, "it has -cluster-tls=require: start this replica with -cluster-tls=prefer")
		}
		return result, err
	case p.TLS.Required:
		return withTLS(p, id, dial)
	case p.Peers.Get(id).TLS != certs.NoTLS:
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
	// The replica may have hung up because it requires TLS.
	secure, tlsErr := withTLS(p, id, dial)
	if errors.As(tlsErr, &failed) && !failed.begun {
		return result, err
	}
	return secure, tlsErr
}

// withTLS calls dial for a TLS connection. If TLS fails, withTLS logs the reason, because the other
// side cannot always tell what went wrong.
func withTLS[T any](p *Port, id string, dial func(secure bool) (T, error)) (T, error) {
	result, err := dial(true)
	// In TLS 1.3 a client only learns after the handshake that its certificate was rejected.
	if certs.IsAlert(err) {
		reason, _ := certs.ForReplicas.ExplainServer(err)
		err = fmt.Errorf("dial replica %.8s…: %w", id, &tlsError{reason, true, failureReason(err)})
	}
	var failed *tlsError
	// A handshake that was merely interrupted is not worth a warning, because the other replica may
	// just be shutting down.
	if errors.As(err, &failed) && id != "" && (failed.begun || (p.TLS.Required && p.Peers.Get(id).TLS == certs.NoTLS)) {
		p.warnTLS(id, failed.reason)
	}
	return result, err
}

// warnTLS logs a TLS mismatch with a replica, at most once per minute for each replica.
func (p *Port) warnTLS(id, reason string) {
	if _, ok := p.repeats.Pass(time.Now(), "TLS "+id); ok {
		p.Log.Warn("cluster port: TLS negotiation with a replica failed",
			"name", p.Peers.Name(id), "id", id, "reason", reason)
	}
}

// encrypt runs the client's TLS handshake, and closes c if that fails. Only Close may be called
// concurrently.
func (c *trackedConn) encrypt(ctx context.Context, id, address string) error {
	secure := tls.Client(c.socket, c.port.TLS.Client())
	err := secure.HandshakeContext(ctx)
	if err == nil {
		c.Conn = secure
		return nil
	}
	_ = c.Close()
	// Do not blame TLS if this side aborted the handshake. Port.Close can do that at any time.
	if ctx.Err() == nil && !c.port.IsClosed() && !errors.Is(err, net.ErrClosed) {
		reason, begun := certs.ForReplicas.ExplainServer(err)
		err = &tlsError{reason, begun, failureReason(err)}
	}
	return fmt.Errorf("dial replica %.8s… at %s: %w", id, address, err)
}

// DescribeTLS returns the port's TLS mode, its certificate, and the number of replicas that it
// talks to in plaintext.
func (p *Port) DescribeTLS() api.ClusterTLS {
	d := api.ClusterTLS{Mode: api.TLSMode(p.TLS.Use().String()), Plain: len(p.withoutTLS())}
	if p.TLS == nil {
		return d
	}
	leaf := p.TLS.Leaf()
	d.Cert = leaf.Subject.CommonName
	d.Issuer = leaf.Issuer.CommonName
	v := p.TLS.Validity(time.Now())
	d.Until, d.ExpiringCA = v.Until, v.ExpiringCA
	return d
}

// withoutTLS returns the IDs of the replicas that have a plaintext connection to or from this one.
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

// ApplyCertificates must be called after new certificates have been loaded. It closes the
// connections that depend on a CA that is not trusted any more. It also closes the plaintext
// connections with replicas that support TLS, because the new certificates may have made TLS
// possible. This replica's own Raft connections to servers are replaced first; see revoke.
func (p *Port) ApplyCertificates() {
	p.dropPlain(func(string) bool { return true })
	p.mu.Lock()
	defer p.mu.Unlock()
	p.revoke(func(c *trackedConn) bool {
		// The TLS handshake is over once the peer is identified, so reading its state does not block.
		if c.id == "" {
			return false
		}
		secure, encrypted := layerOf[*tls.Conn](c.Conn)
		return encrypted && !p.TLS.Trusts(secure.ConnectionState().VerifiedChains)
	})
}

// dropPlain closes the plaintext connections with the replicas that support TLS and for which the match
// function returns true.
func (p *Port) dropPlain(match func(id string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.revoke(func(c *trackedConn) bool {
		return c.isPlain() && match(c.id) && p.Peers.Get(c.id).TLS != certs.NoTLS
	})
}

// retryTLS probes a replica with TLS in the background, and closes the plaintext connections to
// that replica once a probe succeeds. Connections are long-lived, so one failed handshake would
// otherwise disable TLS indefinitely.
func (p *Port) retryTLS(id, address string) {
	if _, inFlight := p.tlsRetries.LoadOrStore(id, true); inFlight {
		return
	}
	p.wg.Go(func() {
		defer p.tlsRetries.Delete(id)
		for await.Sleep(p.running, tlsRetryInterval) {
			ctx, cancel := context.WithTimeout(p.running, p.Peers.ScaleTimeout(HandshakeTimeout))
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
