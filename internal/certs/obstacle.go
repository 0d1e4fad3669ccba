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

	"github.com/raftlookupd/raftlookupd/internal/host"
)

// Obstacle says why a replica cannot speak TLS with another one. The zero value says that it can.
type Obstacle struct {
	What string // is wrong
	Do   string // about it
}

// String returns the obstacle as one sentence, or "".
func (o Obstacle) String() string {
	if o.What == "" {
		return ""
	}
	return o.What + ": " + o.Do
}

const (
	// obstacleWait bounds Obstacle. The other side refuses a certificate within a round trip.
	obstacleWait = 2 * time.Second

	needsPair = "this one needs the CA of that cluster (-cluster-tls-ca), and a certificate that this CA has signed (-cluster-tls-cert, -cluster-tls-key)"
)

// Obstacle shakes hands with the replica whose cluster port has an address (host:port), and returns
// what is wrong. It returns none if no replica speaks TLS there. p may be nil, for a replica
// without certificate. Obstacle may block for two seconds.
func (p *Peers) Obstacle(ctx context.Context, h host.Host, address string) Obstacle {
	ctx, cancel := context.WithTimeout(ctx, obstacleWait)
	defer cancel()
	// trusts no certificate
	with := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool(), ServerName: RoleOf("")}
	if p != nil {
		with = p.Client()
	}
	err := shakeHands(ctx, h, address, with)
	var theirs *tls.CertificateVerificationError
	switch alert := alertOf(err); {
	case errors.As(err, &theirs) && len(theirs.UnverifiedCertificates) > 0:
		return p.obstacleOf(address, theirs)
	case alert != nil && p != nil:
		do := needsPair
		if _, ours := HasExpired(err); ours {
			do = "renew it, or check the clocks"
		}
		return Obstacle{fmt.Sprintf("the replica at %s refuses the certificate of this one (%v), which is %s",
			address, alert, Describe(p.Leaf())), do}
	}
	return Obstacle{}
}

// obstacleOf returns what is wrong when this replica refuses the certificate of another.
func (p *Peers) obstacleOf(address string, refused *tls.CertificateVerificationError) Obstacle {
	leaf := refused.UnverifiedCertificates[0]
	var authority x509.UnknownAuthorityError
	switch {
	case !slices.ContainsFunc(leaf.DNSNames, func(name string) bool { return strings.HasPrefix(name, RoleOf("")) }):
		return Obstacle{} // another server
	case p == nil:
		return Obstacle{fmt.Sprintf("the replica at %s speaks TLS with others, and this one has no certificate",
			address),
			"start this one with -cluster-tls=require, the CA of that cluster (-cluster-tls-ca), and a certificate that this CA has signed (-cluster-tls-cert, -cluster-tls-key)"}
	case errors.As(refused.Err, &authority):
		return Obstacle{fmt.Sprintf(
			"the certificate of the replica at %s is of another CA than those in -cluster-tls-ca", address), needsPair}
	}
	return Obstacle{fmt.Sprintf("the certificate of the replica at %s is refused, which is %s",
		address, Describe(leaf)), ForReplicas.rule(refused.Err)}
}

// shakeHands connects to an address with TLS, and waits until the other side has judged the certificate of this one.
func shakeHands(ctx context.Context, h host.Host, address string, with *tls.Config) error {
	c, err := h.DialTLS(ctx, "tcp", address, with)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })()
	if secure, ok := c.(*tls.Conn); ok {
		_ = secure.CloseWrite() // the other side then hangs up, or has refused the certificate
	}
	_, err = io.ReadFull(c, make([]byte, 1))
	return err
}
