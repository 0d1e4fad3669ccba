package certs

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// Peers holds the TLS settings of connections between replicas. Each side shows a certificate that
// a common CA has signed, and that has the DNS name of RoleOf. Addresses are not checked, because
// they may change. The methods may be called from any goroutine.
type Peers struct {
	Required bool          // plain connections are refused
	Counters *counters.Set // counts failed handshakes; nil for none

	files Files
	role  string

	reloading sync.Mutex
	sum       [sha256.Size]byte // of the files that current was made from
	current   atomic.Pointer[tls.Config]
}

// Use says how a replica uses TLS with others. Replicas tell each other the number.
type Use uint8

// What -cluster-tls says.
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

// Use returns NoTLS for nil.
func (p *Peers) Use() Use {
	switch {
	case p == nil:
		return NoTLS
	case p.Required:
		return RequiresTLS
	}
	return PrefersTLS
}

// RoleOf returns the DNS name that the certificates of a cluster's replicas have. cluster is -cluster-tls-name.
func RoleOf(cluster string) string { return "replica." + cluster }

// NewPeers reads the files of a replica, all of which must be given.
func NewPeers(files Files, cluster string) (*Peers, error) {
	p := &Peers{files: files, role: RoleOf(cluster)}
	_, err := p.Reload()
	return p, err
}

// Server returns the configuration for accepted connections. Each handshake uses the files as they were read last.
func (p *Peers) Server() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return p.current.Load(), nil
		},
	}
}

// Client returns the configuration for one connection to another replica.
func (p *Peers) Client() *tls.Config {
	now := p.current.Load()
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		RootCAs:    now.ClientCAs,
		ServerName: p.role,
		// Certificates would leave out one that the server does not trust, and then the server
		// could not tell what is wrong.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &now.Certificates[0], nil
		},
	}
}

// Leaf returns the certificate of this replica.
func (p *Peers) Leaf() *x509.Certificate { return p.current.Load().Certificates[0].Leaf }

// Reload reads the files again and reports whether they have changed. After an error the settings
// of before stay in use.
func (p *Peers) Reload() (changed bool, err error) {
	p.reloading.Lock()
	defer p.reloading.Unlock()
	l, err := p.files.load(p.sum)
	if l == nil {
		return false, err
	}
	if err := p.check(l); err != nil {
		return false, fmt.Errorf("use certificate %s for replicas: %s; it is %s",
			p.files.Cert, ForReplicas.rule(err), Describe(l.pair.Leaf))
	}
	p.sum = l.sum
	p.current.Store(&tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{l.pair},
		ClientCAs:              l.roots,
		ClientAuth:             tls.RequireAndVerifyClientCert,
		VerifyConnection:       p.checkRole,
		SessionTicketsDisabled: true,
	})
	return true, nil
}

// checkRole refuses clients with a certificate of the CA that are no replicas.
func (p *Peers) checkRole(c tls.ConnectionState) error {
	if err := c.PeerCertificates[0].VerifyHostname(p.role); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: c.PeerCertificates, Err: err}
	}
	return nil
}

// check returns why other replicas with the same CAs would refuse the certificate. It accepts an expired one, of which
// Expiry warns.
func (p *Peers) check(l *loaded) error {
	between := x509.NewCertPool()
	for _, der := range l.pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			between.AddCert(c)
		}
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
		_, err := l.pair.Leaf.Verify(x509.VerifyOptions{
			DNSName:       p.role,
			Roots:         l.roots,
			Intermediates: between,
			KeyUsages:     []x509.ExtKeyUsage{usage},
		})
		var invalid x509.CertificateInvalidError
		if errors.As(err, &invalid) && invalid.Reason == x509.Expired && time.Now().After(l.pair.Leaf.NotAfter) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}
