package certs

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/raftlookupd/raftlookupd/internal/files/pemfile"
)

// Client reads the files and returns a configuration for tls.Client. CA has the CAs of servers, and
// is "" for those of the system. Cert and Key are for servers that ask for a certificate.
func (f Files) Client() (*tls.Config, error) {
	read, _, err := f.read()
	if err != nil {
		return nil, err
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.CA != "" {
		if c.RootCAs, err = read.ca.Pool(); err != nil {
			return nil, err
		}
	}
	if f.Cert != "" {
		pair, err := pemfile.Pair(read.cert, read.key)
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// DialTLS connects to a server. It is an http.Transport's DialTLSContext, and reads the files each time.
func (f Files) DialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := f.Client()
	if err != nil {
		return nil, err
	}
	return (&tls.Dialer{Config: c}).DialContext(ctx, network, address)
}
