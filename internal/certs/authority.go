package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/files/pemfile"
)

// These are the lifetimes of new CA and leaf certificates.
const (
	AuthorityValidity = 10 * 365 * 24 * time.Hour
	LeafValidity      = 365 * 24 * time.Hour
)

// backdate makes a new certificate valid on machines whose clocks are behind.
const backdate = time.Hour

// Authority is a certificate authority. It uses and generates ECDSA P-256 keys.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// Pair is a certificate with its private key, in PEM form.
type Pair struct{ Cert, Key []byte }

// NewAuthority creates a self-signed CA with the given common name.
func NewAuthority(name string, now time.Time) (*Authority, Pair, error) {
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(AuthorityValidity),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	pair, err := sign(template, nil)
	if err != nil {
		return nil, Pair{}, err
	}
	a, err := ReadAuthority(pair)
	return a, pair, err
}

// ReadAuthority loads a CA from a pair that NewAuthority returned.
func ReadAuthority(p Pair) (*Authority, error) {
	pair, err := tls.X509KeyPair(p.Cert, p.Key)
	if err != nil {
		return nil, err
	}
	key, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !ok || !pair.Leaf.IsCA {
		return nil, errors.New("not a CA certificate with an ECDSA key")
	}
	return &Authority{pair.Leaf, key}, nil
}

// Leaf describes a certificate for a replica, a client or another server.
type Leaf struct {
	// Name is the common name.
	Name string
	// Hosts lists DNS names, IP addresses and URIs. It is empty for a client.
	Hosts []string
	// ServerOnly makes the certificate invalid for client authentication. Its holder can then neither join
	// a cluster nor match an entry of an auth file.
	ServerOnly bool
}

// LeafOf returns the description with which Issue would renew c.
func LeafOf(c *x509.Certificate) Leaf {
	return Leaf{
		Name:       c.Subject.CommonName,
		Hosts:      Hosts(c),
		ServerOnly: slices.Equal(c.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}),
	}
}

// Issue creates a key and a certificate. The certificate is valid for server authentication if l has
// Hosts, and for client authentication unless l is ServerOnly.
func (a *Authority) Issue(l Leaf, now time.Time) (Pair, error) {
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: l.Name},
		NotBefore: now.Add(-backdate),
		NotAfter:  now.Add(LeafValidity),
		KeyUsage:  x509.KeyUsageDigitalSignature,
	}
	switch {
	case l.ServerOnly:
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	case len(l.Hosts) > 0:
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
	default:
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	for _, host := range l.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else if uri, err := url.Parse(host); err == nil && uri.Scheme != "" && uri.Host != "" {
			template.URIs = append(template.URIs, uri)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return sign(template, a)
}

// sign generates a key and a certificate for it. If the authority is nil, the certificate is
// self-signed.
func sign(template *x509.Certificate, by *Authority) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, fmt.Errorf("generate key: %w", err)
	}
	if by == nil {
		by = &Authority{template, key}
	}
	if template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)); err != nil {
		return Pair{}, fmt.Errorf("generate serial number: %w", err)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.cert, key.Public(), by.key)
	if err != nil {
		return Pair{}, fmt.Errorf("sign certificate: %w", err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, fmt.Errorf("encode key: %w", err)
	}
	return Pair{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, nil
}

// Parse returns the certificates in a PEM file, ignoring any keys.
func Parse(text []byte) ([]*x509.Certificate, error) { return pemfile.Certificates(string(text)) }

// Hosts returns the DNS names, IP addresses and URIs that a certificate is valid for, as in Leaf.
func Hosts(c *x509.Certificate) []string {
	hosts := append([]string(nil), c.DNSNames...)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	for _, uri := range c.URIs {
		hosts = append(hosts, uri.String())
	}
	return hosts
}
