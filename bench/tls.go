package bench

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// plain labels the baseline figures, measured without TLS.
const plain = "without TLS"

// certificates holds a CA and one certificate that all replicas share.
type certificates struct {
	// ca, cert and key are file paths.
	ca, cert, key string
	roots         *x509.CertPool
}

func makeCertificates(dir string) (certificates, error) {
	c := certificates{filepath.Join(dir, "ca.pem"), filepath.Join(dir, "cert.pem"),
		filepath.Join(dir, "key.pem"), x509.NewCertPool()}
	ca, root, err := certs.NewAuthority("bench", time.Now())
	if err != nil {
		return c, err
	}
	c.roots.AppendCertsFromPEM(root.Cert)
	leaf, err := ca.Issue(certs.Leaf{
		Name:  "replica",
		Hosts: []string{"127.0.0.1", certs.RoleOf("raftlookupd")},
	}, time.Now())
	if err != nil {
		return c, err
	}
	for path, content := range map[string][]byte{c.ca: root.Cert, c.cert: leaf.Cert, c.key: leaf.Key} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return c, err
		}
	}
	return c, nil
}

// clientPorts returns the flags that make the HTTP port accept TLS as well as plaintext.
func (c certificates) clientPorts() []string {
	return []string{"-tls-cert=" + c.cert, "-tls-key=" + c.key}
}

// clusterPort returns the flags for TLS between replicas.
func (c certificates) clusterPort() []string {
	return []string{"-cluster-tls=require", "-cluster-tls-ca=" + c.ca, "-cluster-tls-cert=" + c.cert,
		"-cluster-tls-key=" + c.key}
}

// encrypted measures the cost of TLS, both for keep-alive clients of one replica and between three
// replicas.
func (b *bench) encrypted(ctx context.Context) error {
	c, err := makeCertificates(b.dir)
	if err != nil {
		return fmt.Errorf("create certificates: %w", err)
	}
	for _, part := range []func(context.Context, certificates) error{b.encryptedLookup,
		b.encryptedStorm, b.encryptedFailover} {
		if err := part(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) encryptedLookup(ctx context.Context, c certificates) error {
	few := b.lookupCases()[0]
	st, err := b.lookupStage(ctx, few, func(ctx context.Context) (*system, error) {
		return b.raftlookupd(ctx, 1, c.clientPorts()...)
	})
	if err != nil {
		return err
	}
	defer st.close()
	with, without := figure{who: raftlookupd}, figure{who: plain}
	for range b.sizes.runs {
		st.tls = nil
		if err := b.measureRequests(ctx, st.system, few.request, few.unit, &without); err != nil {
			return err
		}
		st.tls = &tls.Config{RootCAs: c.roots, ServerName: "127.0.0.1"}
		if err := b.measureRequests(ctx, st.system, few.request, few.unit, &with); err != nil {
			return err
		}
	}
	b.add(row{
		name:   few.name + ", over TLS, with keep-alive",
		unit:   few.unit,
		theirs: without,
		ours:   with,
		aim:    "at least 0.7x",
	})
	return nil
}

func (b *bench) encryptedStorm(ctx context.Context, c certificates) error {
	with, without := figure{who: raftlookupd}, figure{who: plain}
	for range b.sizes.runs {
		if _, err := b.oneStorm(ctx, b.replicas(3), &without); err != nil {
			return err
		}
		secured := func(ctx context.Context) (*system, error) { return b.raftlookupd(ctx, 3, c.clusterPort()...) }
		if _, err := b.oneStorm(ctx, secured, &with); err != nil {
			return err
		}
	}
	b.add(row{
		name:   "storm, " + stormName(b.sizes.nsqds, b.sizes.topics) + ", spread over 3 replicas with TLS between them",
		unit:   perSecond,
		theirs: without,
		ours:   with,
		aim:    "at least 0.9x",
	})
	return nil
}

func (b *bench) encryptedFailover(ctx context.Context, c certificates) error {
	s, err := b.raftlookupd(ctx, 3, c.clusterPort()...)
	if err != nil {
		return err
	}
	defer s.close()
	return b.killed(ctx, s, ", with TLS between replicas")
}
