package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// FlagNames holds the flag names and advice for one kind of port. They are used to explain failed
// handshakes.
type FlagNames struct {
	// CA is the flag for the CAs that sign the other side's certificates.
	CA string
	// Cert is the flag for this replica's certificate.
	Cert string
	// ClientAuth is the flag that requires client certificates.
	ClientAuth string
	// MinVersion is the flag for the minimum TLS version.
	MinVersion string
	// TLSOnly explains why plaintext connections are rejected, and what to do.
	TLSOnly string
	// Distrusted explains what to do if a client does not trust the certificate.
	Distrusted string
	// NoTLS explains what to do if a server does not use TLS.
	NoTLS string
}

// ForClients applies to the client ports, and ForReplicas to the cluster port.
var (
	ForClients = FlagNames{
		CA:         "-tls-root-ca-file",
		Cert:       "-tls-cert",
		ClientAuth: "-tls-client-auth-policy",
		MinVersion: "-tls-min-version",
		TLSOnly:    "-tls-required is set",
		Distrusted: "give it the CA that signed -tls-cert, and connect using a name or address that the certificate " +
			"covers",
	}
	ForReplicas = FlagNames{
		CA:         "-cluster-tls-ca",
		Cert:       "-cluster-tls-cert",
		ClientAuth: "-cluster-tls",
		MinVersion: "-cluster-tls",
		TLSOnly: "-cluster-tls=require is set: start the other replica with -cluster-tls=prefer and a " +
			"certificate from the same CA",
		Distrusted: "see its log for the reason",
		NoTLS:      "start it with -cluster-tls=prefer",
	}
)

// CauseInterrupted is the cause that Explain returns when the client hung up or timed out.
const CauseInterrupted = "interrupted"

// Explain describes in one line why a handshake with a client failed and how to fix it. cause is
// one of a few fixed words, suitable as a metric label.
func (w FlagNames) Explain(err error) (cause, reason string) {
	var bad *tls.CertificateVerificationError
	if errors.As(err, &bad) && len(bad.UnverifiedCertificates) > 0 {
		return "certificate", fmt.Sprintf("the client's certificate was rejected: %s; the certificate is %s",
			w.rule(bad.Err, bad.UnverifiedCertificates[0]), Describe(bad.UnverifiedCertificates[0]))
	}
	switch text := err.Error(); {
	case strings.Contains(text, "didn't provide a certificate"):
		return "no_certificate", "the client sent no certificate, but " + w.ClientAuth + " requires one"
	case strings.Contains(text, "remote error: tls: unknown certificate authority"),
		strings.Contains(text, "remote error: tls: bad certificate"),
		strings.Contains(text, "remote error: tls: unknown certificate"),
		strings.Contains(text, "remote error: tls: expired certificate"),
		// OpenSSL sends its alert unencrypted, which crypto/tls reports as a bad MAC.
		strings.Contains(text, "bad record MAC"):
		return "distrusted", "the client does not trust this replica's certificate: " + w.Distrusted
	case strings.Contains(text, "unsupported versions"):
		return "version", "the client only supports TLS versions older than " + w.MinVersion + " allows"
	case isInterrupted(err):
		return CauseInterrupted, "the client aborted the handshake or timed out"
	default:
		return "other", text
	}
}

// ExplainServer describes in one line why a handshake with a server failed and how to fix it.
// speaksTLS is false if the server never started a handshake.
func (w FlagNames) ExplainServer(err error) (reason string, speaksTLS bool) {
	var bad *tls.CertificateVerificationError
	alert := alertOf(err)
	switch {
	case errors.As(err, &bad) && len(bad.UnverifiedCertificates) > 0:
		return fmt.Sprintf("its certificate was rejected: %s; the certificate is %s",
			w.rule(bad.Err, bad.UnverifiedCertificates[0]), Describe(bad.UnverifiedCertificates[0])), true
	case alert != nil:
		return fmt.Sprintf("it rejected the certificate in %s (%v); see its log for the reason", w.Cert, alert), true
	case errors.As(err, new(tls.RecordHeaderError)), isInterrupted(err):
		return "it does not use TLS, or aborted the handshake: " + w.NoTLS, false
	}
	return err.Error(), true
}

// HasExpired reports whether a handshake with a server failed because a certificate is expired or
// not yet valid. The first result is about the server's certificate, and the second about this
// replica's.
func HasExpired(err error) (theirs, ours bool) {
	var invalid x509.CertificateInvalidError
	alert := alertOf(err)
	theirs = errors.As(err, &invalid) && invalid.Reason == x509.Expired
	ours = alert != nil && strings.Contains(alert.Error(), "expired certificate")
	return theirs, ours
}

// IsAlert reports whether err is a TLS alert from the other side.
func IsAlert(err error) bool { return alertOf(err) != nil }

// alertOf returns the TLS alert that the other side sent, or nil.
func alertOf(err error) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "remote error" { // crypto/tls reports alerts with this Op.
		return op.Err
	}
	return nil
}

func isInterrupted(err error) bool {
	var timeout net.Error
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, os.ErrDeadlineExceeded) ||
		platform.IsReset(err) || (errors.As(err, &timeout) && timeout.Timeout())
}

// rule describes why a certificate failed verification and how to fix it.
func (w FlagNames) rule(err error, leaf *x509.Certificate) string {
	var invalid x509.CertificateInvalidError
	var host x509.HostnameError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		c := cmp.Or(invalid.Cert, leaf)
		if time.Now().Before(c.NotBefore) {
			return notValidYet(nameIfCA(c, leaf), c.NotBefore)
		}
		return hasExpired(nameIfCA(c, leaf))
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage && w == ForReplicas:
		return "it needs both extended key usages, clientAuth and serverAuth"
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return "it is not a client certificate: it needs the extended key usage clientAuth"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "no CA in " + w.CA + " has signed it: add its issuer there, or replace it"
	case errors.As(err, &host):
		return fmt.Sprintf(
			"it is not a replica certificate, because it lacks the DNS name %s: see 'lookupctl tls init --help' and "+
				"-cluster-tls-name", host.Host)
	}
	return err.Error()
}

// notValidYet explains that a certificate, or its CA if one is named, is not valid before from.
func notValidYet(ca string, from time.Time) string {
	what := "it"
	if ca != "" {
		what = fmt.Sprintf("its CA %q", ca)
	}
	return fmt.Sprintf("%s is not valid yet (it starts at %s): check the clocks", what, from.UTC().Format(time.RFC3339))
}

// hasExpired explains that a certificate, or its CA if one is named, has expired.
func hasExpired(ca string) string {
	if ca != "" {
		return fmt.Sprintf("its CA %q has expired: renew or replace the CA", ca)
	}
	return "it has expired: renew it"
}

// Describe returns the subject, the names, the issuer and the validity of a certificate on one line.
func Describe(c *x509.Certificate) string {
	return fmt.Sprintf("%q for %q, issued by %q, valid from %s to %s", c.Subject.String(), Hosts(c), c.Issuer.String(),
		c.NotBefore.UTC().Format(time.DateOnly), c.NotAfter.UTC().Format(time.DateOnly))
}
