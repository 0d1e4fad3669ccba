package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// TLSProblem describes why this replica cannot establish TLS with another one. The zero value means
// that there is no problem.
type TLSProblem struct {
	// What describes the problem.
	What string
	// Do describes the fix.
	Do string
}

// String returns the problem and its fix as one sentence, or "" for the zero value.
func (o TLSProblem) String() string {
	if o.What == "" {
		return ""
	}
	return o.What + ": " + o.Do
}

const (
	// diagnoseWait limits the time that Diagnose takes. A peer rejects a certificate within one
	// round trip.
	diagnoseWait = 2 * time.Second

	needsPair = "this replica needs that cluster's CA (-cluster-tls-ca) and a certificate signed by it " +
		"(-cluster-tls-cert, -cluster-tls-key)"
)

// Diagnose attempts a handshake with the cluster port at address and diagnoses any failure. It
// returns the zero value if the handshake succeeds, or if the server is not a replica that uses
// TLS. The receiver is nil if this replica has no certificate. Diagnose can block for two seconds.
func (p *Peers) Diagnose(ctx context.Context, h host.Host, address string) TLSProblem {
	ctx, cancel := context.WithTimeout(ctx, diagnoseWait)
	defer cancel()
	// If this replica has no certificate, use an empty CA pool. Verification then fails with an
	// error that contains the peer's certificate.
	with := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool(), ServerName: RoleOf("")}
	if p != nil {
		with = p.Client()
	}
	err := handshake(ctx, h, address, with)
	var theirs *tls.CertificateVerificationError
	switch alert := alertOf(err); {
	case errors.As(err, &theirs) && len(theirs.UnverifiedCertificates) > 0:
		return p.diagnoseRejection(address, theirs)
	case alert != nil && p != nil:
		do := needsPair
		if _, ours := HasExpired(err); ours {
			do = "renew it, or check the clocks"
			if ca := p.Validity(time.Now()).ExpiringCA; ca != "" {
				do = fmt.Sprintf("renew or replace its CA %q, or check the clocks", ca)
			}
		}
		return TLSProblem{fmt.Sprintf("the replica at %s rejects this replica's certificate (%v), which is %s",
			address, alert, Describe(p.Leaf())), do}
	}
	return TLSProblem{}
}

// diagnoseRejection diagnoses this replica's rejection of another replica's certificate.
func (p *Peers) diagnoseRejection(address string, rejected *tls.CertificateVerificationError) TLSProblem {
	leaf := rejected.UnverifiedCertificates[0]
	switch {
	case !slices.ContainsFunc(leaf.DNSNames, func(name string) bool { return strings.HasPrefix(name, RoleOf("")) }):
		return TLSProblem{} // The server is not a replica.
	case p == nil:
		return TLSProblem{fmt.Sprintf("the replica at %s uses TLS, but this replica has no certificate",
			address),
			"start this replica with -cluster-tls=require, that cluster's CA (-cluster-tls-ca) and a certificate " +
				"signed by it (-cluster-tls-cert, -cluster-tls-key)"}
	case errors.As(rejected.Err, new(x509.UnknownAuthorityError)):
		return TLSProblem{fmt.Sprintf(
			"the certificate of the replica at %s is not signed by a CA in -cluster-tls-ca", address), needsPair}
	}
	return TLSProblem{fmt.Sprintf("this replica rejects the certificate of the replica at %s, which is %s",
		address, Describe(leaf)), ForReplicas.rule(rejected.Err, leaf)}
}

// handshake opens a TLS connection and waits for the server's verdict on the client certificate. In
// TLS 1.3, that verdict arrives after the handshake.
func handshake(ctx context.Context, h host.Host, address string, with *tls.Config) error {
	c, err := h.DialTLS(ctx, "tcp", address, with)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })()
	if secure, ok := c.(*tls.Conn); ok {
		// The half-close keeps the read below from hanging: the server has either sent an alert
		// already, or now closes the connection.
		_ = secure.CloseWrite()
	}
	_, err = io.ReadFull(c, make([]byte, 1))
	return err
}
