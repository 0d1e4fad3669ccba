// Package certstest creates certificates for tests.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package certstest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// Cluster is the -cluster-tls-name that replica certificates are issued for.
const Cluster = "test"

// Authority is a certificate authority.
type Authority struct {
	*certs.Authority
	Cert []byte
}

// New returns a new CA.
func New(t testing.TB, name string) Authority {
	t.Helper()
	a, pair, err := certs.NewAuthority(name, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return Authority{a, pair.Cert}
}

// Issue returns a certificate for the hosts, as if it had been issued at the given time.
func (a Authority) Issue(t testing.TB, at time.Time, hosts ...string) certs.Pair {
	t.Helper()
	pair, err := a.Authority.Issue(certs.Leaf{Name: "leaf", Hosts: hosts}, at)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

// Replica issues a replica certificate and writes it, its key and the CA to temporary files.
func (a Authority) Replica(t testing.TB) certs.Files {
	t.Helper()
	dir := t.TempDir()
	f := certs.Files{
		Cert: filepath.Join(dir, "cert.pem"),
		Key:  filepath.Join(dir, "key.pem"),
		CA:   filepath.Join(dir, "ca.pem"),
	}
	Write(t, f, a.Issue(t, time.Now(), certs.RoleOf(Cluster)), a.Cert)
	return f
}

// Peers returns the TLS configuration for a replica with a newly issued certificate.
func (a Authority) Peers(t testing.TB, required bool) *certs.Peers {
	t.Helper()
	p, err := certs.NewPeers(a.Replica(t), Cluster)
	if err != nil {
		t.Fatal(err)
	}
	p.Required = required
	return p
}

// Write overwrites the files in f. If ca is nil, the CA file is left alone.
func Write(t testing.TB, f certs.Files, pair certs.Pair, ca []byte) {
	t.Helper()
	for path, text := range map[string][]byte{f.Cert: pair.Cert, f.Key: pair.Key, f.CA: ca} {
		if text == nil {
			continue
		}
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
