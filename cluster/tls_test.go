package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// awaitTLS waits until every replica reports that it speaks with all others as mode says.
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

// commit makes a change at every replica, and waits until all have all of them.
func (c *testCluster) commit(n int) {
	c.t.Helper()
	for i, r := range c.running() {
		change(c.t, r, topicChange(10*n+i))
	}
	c.checkSameState()
}

func peersOf(t *testing.T, f certs.Files) *certs.Peers {
	t.Helper()
	p, err := certs.NewPeers(f, certstest.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// A running cluster goes from plain connections to required TLS, one replica after the other.
func TestPlainClusterMovesToTLS(t *testing.T) {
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

// A replica without TLS that the others refuse is named as such.
func TestStatusOfAReplicaWithoutTLS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := certstest.New(t, "ours")
		off := false
		c := newTestCluster(t, 3, func(i int, cfg *Config) {
			if !off {
				cfg.TLS = ca.Peers(t, true)
			}
		})
		c.encryptsGossip() // r2 tells by gossip that it has no TLS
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
func TestRotationOfTheCA(t *testing.T) {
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

// While TLS is not required, a replica with a wrong certificate takes part without it, until the
// certificate is replaced.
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
