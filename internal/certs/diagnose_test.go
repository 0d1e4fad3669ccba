package certs_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// serve accepts and drains connections until the test ends. If with is nil, the port does not use
// TLS.
func serve(t *testing.T, with *tls.Config) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	address = l.Addr().String()
	if with != nil {
		l = tls.NewListener(l, with)
	}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = io.Copy(io.Discard, io.LimitReader(c, 1))
			_ = c.Close()
		}
	}()
	return address
}

// A new replica with a wrong or missing certificate is told what it needs.
func TestDiagnose(t *testing.T) {
	ours, other, now := certstest.New(t, "ours"), certstest.New(t, "other"), time.Now()
	port := serve(t, ours.Peers(t, true).Server())
	role := certs.RoleOf(certstest.Cluster)

	both, expired := other.Replica(t), ours.Replica(t)
	certstest.Write(t, both, other.Issue(t, now, role), append(append([]byte{}, ours.Cert...), other.Cert...))
	certstest.Write(t, expired, ours.Issue(t, now.Add(-2*certs.LeafValidity), role), nil)
	with := func(f certs.Files) *certs.Peers {
		p, err := certs.NewPeers(f, certstest.Cluster)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	// The CA has expired for the other replica, and will soon for this one.
	old, root, err := certs.NewAuthority("old", now.Add(time.Hour-certs.AuthorityValidity))
	if err != nil {
		t.Fatal(err)
	}
	ending := certstest.Authority{Authority: old, Cert: root.Cert}.Peers(t, true)
	later, _ := ending.Server().GetConfigForClient(nil)
	later = later.Clone()
	later.Time = func() time.Time { return now.Add(2 * time.Hour) }
	elsewhere := ours.Replica(t)
	certstest.Write(t, elsewhere, ours.Issue(t, now, certs.RoleOf("elsewhere")), nil)
	ofAnother, err := certs.NewPeers(elsewhere, "elsewhere")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		peers *certs.Peers
		at    string
		want  string // empty if there is no problem
	}{
		"right": {ours.Peers(t, true), port, ""},
		"none":  {nil, port, "this replica has no certificate: start this replica with -cluster-tls=require"},
		"another CA": {other.Peers(t, true), port,
			"is not signed by a CA in -cluster-tls-ca: this replica needs that cluster's CA"},
		"trusts, not trusted": {with(both), port,
			"rejects this replica's certificate (tls: unknown certificate authority)"},
		"expired":          {with(expired), port, "renew it, or check the clocks"},
		"expired CA":       {ending, serve(t, later), `renew or replace its CA "old"`},
		"another cluster":  {ofAnother, port, "lacks the DNS name replica.elsewhere"},
		"no TLS there":     {ours.Peers(t, true), serve(t, nil), ""},
		"no replica there": {nil, serve(t, serverOf(t, ours)), ""},
		"old TLS there":    {nil, serve(t, &tls.Config{MaxVersion: tls.VersionTLS12}), ""},
	} {
		got := c.peers.Diagnose(t.Context(), host.Host{}, c.at).String()
		if c.want == "" && got != "" || !strings.Contains(got, c.want) || got != "" && !strings.Contains(got, c.at) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// serverOf returns the settings of an HTTPS server that is not a replica.
func serverOf(t *testing.T, ca certstest.Authority) *tls.Config {
	t.Helper()
	f := ca.Replica(t)
	certstest.Write(t, f, ca.Issue(t, time.Now(), "lookup1"), nil)
	s, err := certs.NewServer(f, tls.NoClientCert, tls.VersionTLS12)
	if err != nil {
		t.Fatal(err)
	}
	return s.Config()
}

// The other replica hangs after the handshake, so it neither sends an alert nor closes the connection.
func TestDiagnoseEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, peers := simnet.New(1).Add("machine", "10.0.0.1").Host(), certstest.New(t, "CA").Peers(t, true)
		l, err := h.Listen("tcp", ":4162")
		if err != nil {
			t.Fatal(err)
		}
		var server sync.WaitGroup
		defer server.Wait()
		defer func() { _ = l.Close() }()
		server.Go(func() {
			if c, err := l.Accept(); err == nil {
				_ = tls.Server(c, peers.Server()).Handshake()
				time.Sleep(time.Hour)
				_ = c.Close()
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if peers.Diagnose(ctx, h, "10.0.0.1:4162"); time.Since(began) > time.Second {
			t.Errorf("the diagnosis took %s", time.Since(began))
		}
	})
}
