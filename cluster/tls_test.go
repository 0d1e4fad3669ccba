package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// awaitTLS waits until every replica reports that all members use the given TLS mode and no plaintext connections.
func (c *testCluster) awaitTLS(mode string) {
	c.t.Helper()
	eventually.True(c.t, eventually.Soon, "all speak TLS", func() error {
		for _, r := range c.running() {
			s := r.Status(c.t.Context())
			for _, m := range s.Members {
				if string(m.ClusterTLS.Mode) != mode || m.ClusterTLS.Plain > 0 || len(s.Members) != len(c.replicas) {
					return fmt.Errorf("%s sees %+v", r.Name(), s.Members)
				}
			}
		}
		return nil
	})
}

func peersOf(t *testing.T, f certs.Files) *certs.Peers {
	t.Helper()
	p, err := certs.NewPeers(f, certstest.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// A running cluster moves from plaintext to required TLS, one replica at a time.
func TestRollingUpgradeToTLS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := certstest.New(t, "ours")
		modes := make([]string, 3)
		c := newTestCluster(t, 3, func(i int, cfg *Config) {
			if modes[i] != "" {
				cfg.TLS = ca.Peers(t, modes[i] == "require")
			}
		})
		c.commit(0)
		for n, mode := range []string{"prefer", "require"} {
			for i := range c.replicas {
				c.stop(i)
				modes[i] = mode
				c.start(i)
				c.ready()
				c.commit(10*n + i + 1)
			}
			c.awaitTLS(mode)
		}
		if strings.Contains(c.log.String(), "TLS negotiation with a replica failed") {
			t.Error("a certificate was refused")
		}
	})
}

// The status shows that a rejected replica has no TLS, and its log says how to fix that.
func TestStatusOfAReplicaWithoutTLS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := certstest.New(t, "ours")
		off := false
		c := newTestCluster(t, 3, func(i int, cfg *Config) {
			if !off {
				cfg.TLS = ca.Peers(t, true)
			}
		})
		c.encryptsGossip() // r2 needs the key to announce that it has no TLS.
		c.stop(2)
		off = true
		id := c.start(2).ID()
		eventually.True(t, eventually.Soon, "the others know why", func() error {
			for _, m := range c.replicas[0].Status(t.Context()).Members {
				if m.ID == id && m.ClusterTLS.Mode != "off" {
					return fmt.Errorf("%+v", m)
				}
			}
			return nil
		})
		c.log.AwaitLine(t, "replica=r2", "it has -cluster-tls=require: start this replica with -cluster-tls=prefer")
	})
}

// The CA of a running cluster is replaced, and no connection is refused meanwhile.
func TestCARotation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		was, is := certstest.New(t, "old"), certstest.New(t, "new")
		files := make([]certs.Files, 3)
		c := newTestCluster(t, 3, func(i int, cfg *Config) {
			files[i] = was.Replica(t)
			cfg.TLS = peersOf(t, files[i])
			cfg.TLS.Required = true
		})
		c.awaitTLS("require")
		for step, write := range []func(f certs.Files){
			func(f certs.Files) { certstest.Write(t, f, certs.Pair{}, slices.Concat(was.Cert, is.Cert)) },
			func(f certs.Files) {
				certstest.Write(t, f, is.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), nil)
			},
			func(f certs.Files) { certstest.Write(t, f, certs.Pair{}, is.Cert) },
		} {
			for i, r := range c.replicas {
				write(files[i])
				if changed, err := r.Reload(); !changed || err != nil {
					t.Fatalf("step %d: changed %v, %v", step, changed, err)
				}
				c.cutOff(r) // It must reconnect before the others have reloaded.
				c.heal()
				c.commit(10*step + i)
			}
		}
		for line := range strings.Lines(c.log.String()) {
			if strings.Contains(line, "certificate") {
				t.Error(line)
			}
		}
	})
}

// While TLS is optional, a replica with a wrong certificate uses plaintext until the certificate is replaced.
func TestWrongCertificateIsReplaced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := certstest.New(t, "ours")
		files := []certs.Files{ca.Replica(t), ca.Replica(t), certstest.New(t, "another").Replica(t)}
		c := newTestCluster(t, 3, func(i int, cfg *Config) { cfg.TLS = peersOf(t, files[i]) })
		c.commit(0)
		if is := c.replicas[2].port.DescribeTLS(); is.Plain == 0 {
			t.Errorf("TLS with a wrong certificate: %+v", is)
		}
		certstest.Write(t, files[2], ca.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), ca.Cert)
		if changed, err := c.replicas[2].Reload(); !changed || err != nil {
			t.Fatalf("changed %v, %v", changed, err)
		}
		c.awaitTLS("prefer")
	})
}

// A new replica reports that its certificate is missing or wrong, and joins once it has the right one.
func TestNewReplicaWithoutTheRightCertificate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ours := certstest.New(t, "ours")
		wrong := certstest.New(t, "other").Replica(t)
		c := newTestCluster(t, 1, func(i int, cfg *Config) {
			switch i {
			case 0:
				cfg.TLS = ours.Peers(t, true)
			case 2:
				cfg.TLS = peersOf(t, wrong)
				cfg.TLS.Required = true
			}
		})
		eventually.True(t, eventually.Soon, "gossip has a key", func() error {
			if len(c.sharesKeys().Gossip.Keys) != 1 {
				return errors.New("it has none")
			}
			return nil
		})
		join := func(i int, want string) {
			c.replicas = append(c.replicas, nil)
			first, newcomer := c.replicas[0], c.start(i)
			// Tell the newcomer where the cluster port is.
			newcomer.peers.AddAddress(first.ID(), first.port.Addr().String())
			eventually.True(t, eventually.Soon, "it says what is wrong", func() error {
				if waits := newcomer.WaitingFor(); !strings.Contains(waits, want) {
					return errors.New(waits)
				}
				return nil
			})
			refused(t, joinError(newcomer, c.replicas[0].gossip.Address), api.ErrNoAnswer, want)
		}
		join(1, "this replica has no certificate")
		c.stop(1) // Otherwise it would respond to the next newcomer.
		join(2, "is not signed by a CA in -cluster-tls-ca")
		certstest.Write(t, wrong, ours.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), ours.Cert)
		if changed, err := c.replicas[2].Reload(); !changed || err != nil {
			t.Fatalf("reloaded: %v, %v", changed, err)
		}
		c.awaitRole(c.replicas[2].ID(), "voter")
	})
}
