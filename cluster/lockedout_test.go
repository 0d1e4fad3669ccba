package cluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// A new replica of a secured cluster says which certificate is missing or wrong, and joins when it has the right one.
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
			// in a cluster it is the port before that of gossip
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
		c.stop(1) // otherwise it answers the next one
		join(2, "is not signed by a CA in -cluster-tls-ca")
		certstest.Write(t, wrong, ours.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), ours.Cert)
		if changed, err := c.replicas[2].Reload(); !changed || err != nil {
			t.Fatalf("reloaded: %v, %v", changed, err)
		}
		c.awaitRole(c.replicas[2].ID(), "voter")
	})
}
