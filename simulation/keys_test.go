package simulation_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// A leader creates the first gossip key, and dies before anyone has received it. The next leader
// creates another key under the same step number, and removes the old leader. When that replica
// returns, it must give up its own key.
func TestRemovedLeaderGivesUpUndistributedKeys(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3, clusterTLSFlags(w, api.TLSPrefer)...)
		old := c.AwaitLeader()
		time.Sleep(2 * time.Second) // Every replica receives the keys.
		w.Partition(old)
		w.Must(old.Post("/cluster/keyring?action=install"))
		old.Kill()
		w.Heal()
		next := c.Without(old).AwaitLeader()
		w.Await("the old leader is removed", func() error { return next.Post("/cluster/remove?name=" + old.Name()) })
		w.Must(next.Post("/cluster/keyring?action=install"))
		time.Sleep(2 * time.Second)
		w.Must(old.Start())
		w.Await("the old leader rejoins", c.Healthy)
	})
}

// A new replica receives the keys and is added, but dies before it learns that. It returns at another
// address, still without a cluster, and the leader must believe its announcement.
func TestNewcomerMovesBeforeItLearnsThatItWasAdded(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		w.Net.SetNormal(simnet.Link{Delay: 5 * time.Millisecond})
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		time.Sleep(2 * time.Second) // The cluster begins to require the keys.
		newcomer := w.AddReplica("r4", "-join=r1,r2,r3", "-reader")
		w.Must(newcomer.Start())
		for state, _ := leader.Inspect(); len(state.Servers) < 4; state, _ = leader.Inspect() {
			time.Sleep(time.Millisecond)
		}
		newcomer.Kill()
		state, _ := newcomer.Inspect()
		if _, err := os.Stat(filepath.Join(newcomer.DataPath(), "keys.json")); err != nil || state.Cluster != "" {
			w.Fatalf("want the keys but no cluster, got %v and cluster %q", err, state.Cluster)
		}
		newcomer.Move()
		w.Must(newcomer.Start())
		w.Await("the newcomer catches up", newcomer.Ready)
	})
}

// Without TLS, a voter with the wrong keys cannot fetch the right ones. Every replica must name that
// cause and the voter's data path, and not report the voter as down.
func TestWrongKeysAreReportedWithoutTLS(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		wrong := c.Without(leader)[0]
		time.Sleep(3 * time.Second) // The cluster begins to require the keys, and the replicas exchange reports.
		w.Must(wrong.Stop())
		keys := fmt.Sprintf(`{"cluster_id":%q,"step":2,"required":true,"members":{"keys":[%q]}}`,
			statusOf(w, leader).ClusterID, base64.StdEncoding.EncodeToString(make([]byte, 32)))
		w.Must(os.WriteFile(filepath.Join(wrong.DataPath(), "keys.json"), []byte(keys), 0o600))
		w.Must(wrong.Start())
		time.Sleep(5 * time.Second)
		for range 10 {
			for _, r := range c {
				found := findings.WithoutNotes(statusOf(w, r).Findings)
				if len(found) != 1 || found[0].Kind != diag.KeyMismatch ||
					!slices.Equal(found[0].Where, []string{wrong.Name()}) ||
					!strings.Contains(found[0].Do, wrong.DataPath()) {
					w.Errorf("%s reports %+v", r, found)
				}
			}
			time.Sleep(time.Second)
		}
	})
}

// A replica is removed and misses a key rotation while a connection that it opened earlier still works.
// The rotation closes that connection, and the replica reports that it is locked out.
func TestRotationLocksOutARemovedReplica(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(4)
		time.Sleep(5 * time.Second) // Every replica has the keys, and has called the others.
		leader := c.AwaitLeader()
		removed := c.Without(leader)[0]
		for _, r := range c.Without(removed) {
			w.Net.SetOneWay(r.Machine, removed.Machine, simnet.Link{FilteredPorts: []uint16{4162}})
		}
		w.Net.ResetConnections(leader.Machine, removed.Machine)
		time.Sleep(5 * time.Second)
		w.Must(leader.Post("/cluster/keyring?action=rotate"))
		// The new voter replaces the one that the leader cannot reach.
		added := w.AddReplica("r5", "-join="+leader.Name())
		w.Must(added.Start())
		w.Await("the new replica votes", added.Ready)
		time.Sleep(10 * time.Second)
		w.Heal()
		time.Sleep(10 * time.Second)
		found := statusOf(w, removed).Findings
		if !slices.ContainsFunc(found, func(f api.Finding) bool {
			return f.Kind == diag.KeyMismatch && slices.Equal(f.Where, []string{removed.Name()})
		}) {
			w.Errorf("the findings are %+v", found)
		}
	})
}

// On a link with this round trip, a new connection takes longer than the leader's lease.
const slowRoundTrip = 80 * time.Millisecond

// A rotation closes every connection between the replicas. That costs no election, write or read, and
// raises no finding.
func TestRotationDisturbsNothing(t *testing.T) {
	t.Parallel()
	for _, roundTrip := range []time.Duration{4 * time.Millisecond, slowRoundTrip} {
		t.Run(roundTrip.String(), func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, 1, func(w *simulation.World) {
				w.Net.SetNormal(simnet.Link{Delay: roundTrip / 2})
				c := w.StartCluster(3)
				time.Sleep(5 * time.Second)
				leader := c.AwaitLeader()
				follower, term := c.Without(leader)[0], statusOf(w, leader).Term
				for round := range 5 {
					var before, after api.Keyring
					w.Must(leader.GetJSON("/cluster/keyring", &before))
					w.Must(follower.Post("/cluster/keyring?action=rotate"))
					checkUndisturbed(w, c, term, round, 0)
					w.Must(leader.GetJSON("/cluster/keyring", &after))
					unchanged := after.Keys[0].Fingerprint == before.Keys[0].Fingerprint
					if unchanged || after.Replacing || len(after.Waiting) > 0 {
						w.Fatalf("the rotation has not finished under traffic: %+v", after)
					}
				}
			})
		})
	}
}

// Removing the old CA closes the connections that it vouched for.
func TestReplacingTheCADisturbsNothing(t *testing.T) {
	t.Parallel()
	for leadersTurn, name := range []string{"leader first", "leader second", "leader last"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, 1, func(w *simulation.World) { replaceCA(w, leadersTurn) })
		})
	}
}

// replaceCA replaces the CA of a cluster with slow links, and removes the old one under traffic.
// leadersTurn followers remove it before the leader does.
func replaceCA(w *simulation.World, leadersTurn int) {
	w.Net.SetNormal(simnet.Link{Delay: slowRoundTrip / 2})
	old, next := certstest.New(w.T, "old"), certstest.New(w.T, "next")
	c := w.AddCluster("r", 3)
	files := make([]certs.Files, len(c))
	for i, r := range c {
		files[i] = old.Replica(w.T)
		w.Must(r.Start(clusterTLSFlagsFor(api.TLSRequire, files[i])...))
	}
	w.AwaitWithin(time.Minute, "the cluster forms", c.Healthy)
	time.Sleep(10 * time.Second)
	leader := c.AwaitLeader()
	term := statusOf(w, leader).Term
	install := func(r *simulation.Replica, signer certstest.Authority, trusted []byte) {
		issued := signer.Issue(w.T, time.Now(), certs.RoleOf(certstest.Cluster))
		certstest.Write(w.T, files[slices.Index(c, r)], issued, trusted)
		r.Reload()
	}
	for _, signer := range []certstest.Authority{old, next} {
		for _, r := range c {
			install(r, signer, slices.Concat(old.Cert, next.Cert))
		}
	}
	for round, r := range slices.Insert(c.Without(leader), leadersTurn, leader) {
		time.Sleep(time.Second)
		install(r, next, next.Cert)
		// A read has one second, which may not be enough for two TLS handshakes in a row.
		checkUndisturbed(w, c, term, round, 1)
	}
}

// checkUndisturbed reads and writes at all replicas at once. Each must respond without an error,
// stay in the given term and have no finding. round makes the names of the new topics unique. At
// each replica, up to unconfirmedReads reads may time out.
func checkUndisturbed(w *simulation.World, c simulation.Cluster, term uint64, round, unconfirmedReads int) {
	var clients sync.WaitGroup
	for _, r := range c {
		clients.Go(func() {
			excuses := unconfirmedReads
			for i := range 20 {
				_, err := r.Get("/topics?consistency=linearizable")
				e, ok := errors.AsType[*api.Error](err)
				if ok && e.Message == api.ErrNotConfirmed.Message && excuses > 0 {
					excuses--
					err = nil
				}
				err = errors.Join(err, r.Post(fmt.Sprintf("/topic/create?topic=%s-%d-%d", r.Name(), round, i)))
				s, _ := r.Status()
				if err != nil || s.Term != term || len(findings.WithoutNotes(s.Findings)) > 0 {
					w.Errorf("%s: error %v, term %d after %d, findings %+v", r, err, s.Term, term, s.Findings)
					return
				}
			}
		})
	}
	clients.Wait()
}
