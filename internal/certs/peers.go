package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// Peers holds the mutual TLS settings for connections between replicas. Each side presents a
// certificate that is signed by a shared CA and contains the DNS name from RoleOf. Addresses are
// not verified, because they can change. Peers is safe for concurrent use.
type Peers struct {
	// Required is set if plaintext connections are rejected.
	Required bool
	// Counters counts failed handshakes. It may be nil.
	Counters *counters.Set

	role string
	settings
}

// Use is a replica's -cluster-tls mode. The numeric values are part of the protocol between
// replicas.
type Use uint8

// These correspond to -cluster-tls=off, prefer and require.
const (
	NoTLS Use = iota
	PrefersTLS
	RequiresTLS
)

// String returns the value of -cluster-tls.
func (u Use) String() string {
	if u > RequiresTLS {
		return "unknown"
	}
	return [...]string{"off", "prefer", "require"}[u]
}

// Use returns the replica's TLS mode. It returns NoTLS if p is nil.
func (p *Peers) Use() Use {
	switch {
	case p == nil:
		return NoTLS
	case p.Required:
		return RequiresTLS
	}
	return PrefersTLS
}

// RoleOf returns the DNS name that marks a certificate as belonging to a replica. tlsName is the
// value of -cluster-tls-name.
func RoleOf(tlsName string) string { return "replica." + tlsName }

// NewPeers loads a replica's certificate, key and CA. All three files are required.
func NewPeers(files Files, cluster string) (*Peers, error) {
	p := &Peers{settings: settings{files: files}, role: RoleOf(cluster)}
	_, err := p.Reload()
	return p, err
}

// Server returns the configuration for incoming connections. Each handshake uses the most recently
// loaded files.
func (p *Peers) Server() *tls.Config { return p.forServer(tls.VersionTLS13) }

// Client returns the configuration for one connection to another replica.
func (p *Peers) Client() *tls.Config {
	now := p.current.Load()
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		RootCAs:    now.ClientCAs,
		ServerName: p.role,
		// Use a callback instead of the Certificates field. With the field, crypto/tls withholds a
		// certificate whose CA the server does not trust, so the server could not report what is
		// wrong with it.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &now.Certificates[0], nil
		},
	}
}

// Trusts reports whether any of the chains that a handshake has verified ends at a CA that is still in
// the CA file. It ignores expiry, so that a working connection outlasts a late renewal.
func (p *Peers) Trusts(chains [][]*x509.Certificate) bool {
	return slices.ContainsFunc(chains, func(chain []*x509.Certificate) bool {
		root := chain[len(chain)-1]
		_, err := root.Verify(x509.VerifyOptions{
			Roots:       p.current.Load().ClientCAs,
			CurrentTime: root.NotBefore,
			KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
		})
		return err == nil
	})
}

// Reload rereads the files and reports whether they changed. On error, the previous certificate stays
// in use. The CA file is still applied, provided that it verifies that certificate.
func (p *Peers) Reload() (changed bool, err error) {
	p.reloading.Lock()
	defer p.reloading.Unlock()
	if changed, err = p.reloadAll(); err == nil || !p.hasCAsInUse() {
		return changed, err
	}
	if l := (&loaded{pair: p.current.Load().Certificates[0]}); l.readCAs(p.files.CA) == nil {
		if _, untrusted := p.verify(l); untrusted == nil {
			changed = p.replaceCAs(l)
		}
	}
	return changed, err
}

func (p *Peers) reloadAll() (changed bool, err error) {
	l, err := p.files.load(p.sum)
	if l == nil {
		return false, err
	}
	chains, err := p.verify(l)
	if err != nil {
		return false, fmt.Errorf("use certificate %s for replicas: %s; the certificate is %s",
			p.files.Cert, ForReplicas.rule(err, l.pair.Leaf), Describe(l.pair.Leaf))
	}
	return p.replace(l, ownChains{all: chains}, &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{l.pair},
		ClientCAs:              l.roots,
		ClientAuth:             tls.RequireAndVerifyClientCert,
		VerifyConnection:       p.checkRole,
		SessionTicketsDisabled: true,
	})
}

// checkRole rejects a client whose certificate is signed by the CA but does not belong to a
// replica.
func (p *Peers) checkRole(c tls.ConnectionState) error {
	if err := c.PeerCertificates[0].VerifyHostname(p.role); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: c.PeerCertificates, Err: err}
	}
	return nil
}

// verify returns the chains of the certificate, or an error if replicas with the same CAs would reject
// it at any time. A chain that has expired or is not valid yet passes, because the clock may be wrong,
// and the replica still serves its own nsqds. The Expiry type reports it instead.
func (p *Peers) verify(l *loaded) (chains Chains, err error) {
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
		with := x509.VerifyOptions{DNSName: p.role, KeyUsages: []x509.ExtKeyUsage{usage}}
		if chains, err = verifyIgnoringTime(l.pair.Leaf, intermediates(l.pair), l.cas, with); err != nil {
			return nil, err
		}
	}
	return chains, nil
}
