package discovery

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/raftlookupd/raftlookupd/internal/files/pemfile"
)

// Files names PEM files for replicas with TLS. They are read again for each connection, so they may
// be replaced at any time.
type Files struct {
	// CA has the CAs that the certificates of the replicas are signed by. Without it, those of the system count.
	CA string
	// Cert and Key are the certificate that this client shows, and its private key. Both may be "".
	Cert, Key string
}

// config reads the files.
func (f Files) config() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.CA != "" {
		roots, err := pemfile.ReadPool(f.CA)
		if err != nil {
			return nil, fmt.Errorf("read the CA: %w", err)
		}
		c.RootCAs = roots
	}
	if (f.Cert == "") != (f.Key == "") {
		return nil, errors.New("TLS.Cert and TLS.Key go together: give both, or neither")
	}
	if f.Cert != "" {
		pair, err := pemfile.ReadPair(f.Cert, f.Key)
		if err != nil {
			return nil, fmt.Errorf("read the certificate: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// newClient returns a client that connects with the files. It uses no proxy if there are any,
// because http.Transport would speak TLS through a proxy without them.
func (f Files) newClient() *http.Client {
	dialer := &net.Dialer{Timeout: requestTimeout}
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         dialer.DialContext,
		TLSHandshakeTimeout: requestTimeout,
	}
	if f != (Files{}) {
		transport.Proxy = nil
		transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := f.config()
			if err != nil {
				return nil, err
			}
			return (&tls.Dialer{NetDialer: dialer, Config: c}).DialContext(ctx, network, address)
		}
	}
	return &http.Client{Transport: transport}
}
