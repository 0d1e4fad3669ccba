package certs_test

import (
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// A replica does not start with a certificate that its peers would reject, unless it has merely
// expired.
func TestPeersCheckTheirOwnCertificate(t *testing.T) {
	ca, now := certstest.New(t, "ours"), time.Now()
	role := certs.RoleOf(certstest.Cluster)
	for name, c := range map[string]struct {
		pair certs.Pair
		want string
	}{
		"good":    {ca.Issue(t, now, "lookup1", role), ""},
		"expired": {ca.Issue(t, now.Add(-2*certs.LeafValidity), role), ""},
		"another role": {ca.Issue(t, now, "lookup1"),
			"it is not a replica certificate, because it lacks the DNS name replica.test"},
		"a client":   {ca.Issue(t, now), "it is not a replica certificate"},
		"another CA": {certstest.New(t, "another").Issue(t, now, role), "no CA in -cluster-tls-ca has signed it"},
	} {
		f := ca.Replica(t)
		certstest.Write(t, f, c.pair, nil)
		p, err := certs.NewPeers(f, certstest.Cluster)
		if c.want == "" && (err != nil || p.Leaf() == nil) ||
			c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestPeersKeepSettingsAfterFailedReload(t *testing.T) {
	ca := certstest.New(t, "ours")
	f := ca.Replica(t)
	p, err := certs.NewPeers(f, certstest.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	first := p.Leaf()
	certstest.Write(t, f, ca.Issue(t, time.Now(), "lookup1"), nil)
	if changed, err := p.Reload(); changed || err == nil || !p.Leaf().Equal(first) {
		t.Errorf("a certificate without the role: changed %v, %v", changed, err)
	}
	next := ca.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster))
	certstest.Write(t, f, next, []byte("broken"))
	if changed, err := p.Reload(); changed || err == nil || !strings.Contains(err.Error(), f.CA) ||
		!p.Leaf().Equal(first) {
		t.Errorf("a broken CA file: changed %v, %v", changed, err)
	}
	certstest.Write(t, f, next, ca.Cert)
	if changed, err := p.Reload(); !changed || err != nil || p.Leaf().Equal(first) {
		t.Errorf("good files: changed %v, %v", changed, err)
	}
}

// The CA also signs the certificates of clients, which must not get into the cluster.
func TestPeersAcceptOnlyReplicas(t *testing.T) {
	ca := certstest.New(t, "ours")
	with, _ := ca.Peers(t, true).Server().GetConfigForClient(nil)
	for host, want := range map[string]bool{
		certs.RoleOf(certstest.Cluster):        true,
		certs.RoleOf(certstest.Cluster + "2"):  false,
		"a." + certs.RoleOf(certstest.Cluster): false,
		"lookup1":                              false,
	} {
		shown, _ := certs.Parse(ca.Issue(t, time.Now(), host).Cert)
		if err := with.VerifyConnection(tls.ConnectionState{PeerCertificates: shown}); (err == nil) != want {
			t.Errorf("%s: %v", host, err)
		}
	}
	client, _ := ca.Authority.Issue(certs.Leaf{Name: certs.RoleOf(certstest.Cluster)}, time.Now())
	shown, _ := certs.Parse(client.Cert)
	if with.VerifyConnection(tls.ConnectionState{PeerCertificates: shown}) == nil || shown[0].IsCA {
		t.Error("a client that is named after the role can pass for a replica")
	}
	if with.ClientAuth != tls.RequireAndVerifyClientCert || ca.Peers(t, false).Client().InsecureSkipVerify {
		t.Error("one side does not verify the other")
	}
}
