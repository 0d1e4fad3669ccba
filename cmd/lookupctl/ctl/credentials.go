package ctl

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"strings"

	"github.com/spf13/pflag"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/pemfile"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/textfile"
)

// credentialFlags holds the paths of the credentials for replicas that use TLS or an auth file.
type credentialFlags struct{ caCert, cert, key, tokenFile string }

func (a *credentialFlags) add(f *pflag.FlagSet) {
	f.StringVar(&a.caCert, "cacert", "",
		"PEM `file` with the CA that signed the replicas' and nsqds' certificates; makes https the default scheme")
	f.StringVar(&a.cert, "cert", "", "PEM `file` with the client certificate")
	f.StringVar(&a.key, "key", "", "PEM `file` with the private key for --cert")
	f.StringVar(&a.tokenFile, "token-file", "", "`file` with the authentication token")
}

// credentials holds the credentials that a client presents and the CAs that it trusts.
type credentials struct {
	tls   *tls.Config // nil unless --cacert or --cert is set
	token string      // empty if there is no token
	// the files from which the tls field was loaded
	files certs.Files
}

// scheme returns the default scheme for addresses that do not specify one.
func (a credentials) scheme() string {
	if a.tls != nil {
		return "https"
	}
	return "http"
}

// loadCredentials loads the files named by --cacert, --cert, --key and --token-file, or by the corresponding
// environment variables.
func (p *program) loadCredentials() (a credentials, err error) {
	f := p.flags.credentials
	f.caCert, f.cert = cmp.Or(f.caCert, p.getenv("LOOKUPCTL_CACERT")), cmp.Or(f.cert, p.getenv("LOOKUPCTL_CERT"))
	f.key, f.tokenFile = cmp.Or(f.key, p.getenv("LOOKUPCTL_KEY")), cmp.Or(f.tokenFile, p.getenv("LOOKUPCTL_TOKEN_FILE"))
	if (f.cert == "") != (f.key == "") {
		return a, usagef("--cert and --key must be used together")
	}
	a.files = certs.Files{CA: f.caCert, Cert: f.cert, Key: f.key}
	if f.caCert != "" || f.cert != "" {
		a.tls = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if f.caCert != "" {
		if a.tls.RootCAs, err = pemfile.ReadPool(f.caCert); err != nil {
			return a, usagef("--cacert: %v", err)
		}
	}
	if f.cert != "" {
		pair, err := pemfile.ReadPair(f.cert, f.key)
		if err != nil {
			return a, usagef("--cert: %v", err)
		}
		a.tls.Certificates = []tls.Certificate{pair}
	}
	p.out.Warn(a.files.Warnings()...)
	if f.tokenFile != "" {
		text, err := textfile.Read(f.tokenFile, textfile.Limit)
		if err != nil {
			return a, usagef("--token-file: %v", err)
		}
		if a.token = strings.TrimSpace(text); a.token == "" || strings.ContainsAny(a.token, " \r\n\t") {
			return a, usagef("--token-file: %s must contain a token and nothing else", f.tokenFile)
		}
	}
	return a, nil
}

// authorizer adds a bearer token to each request, unless the token is empty.
type authorizer struct {
	token string
	*http.Transport
}

// RoundTrip implements http.RoundTripper.
func (a *authorizer) RoundTrip(r *http.Request) (*http.Response, error) {
	if a.token != "" {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+a.token)
	}
	return a.Transport.RoundTrip(r)
}

// adviceOnTLS returns advice on how to fix a TLS mismatch, to be appended to the error message. For
// any other error, the result is "".
func adviceOnTLS(err error) string {
	switch text := err.Error(); {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "; pass the CA that signed its certificate with --cacert"
	case errors.As(err, new(x509.HostnameError)):
		return "; use an address that the certificate covers, or reissue the certificate"
	case strings.Contains(text, "server gave HTTP response to HTTPS client"):
		return "; the server does not use TLS, so use an http:// address"
	case strings.Contains(text, "tls: certificate required"), strings.Contains(text, "tls: bad certificate"):
		return "; the server requires a client certificate, so pass --cert and --key"
	}
	return ""
}
