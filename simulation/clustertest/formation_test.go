package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// launch starts replicas without waiting for them to become ready.
func (w *world) launch(replicas ...replica) {
	for _, r := range replicas {
		w.Must(r.Start())
	}
}

// firstFounder waits until a replica has bootstrapped a cluster, and returns that replica.
func (w *world) firstFounder(c cluster) replica {
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if i := slices.IndexFunc(c, func(r replica) bool { return w.status(r).ClusterID != "" }); i >= 0 {
			return c[i]
		}
	}
	w.Fatalf("no cluster has formed")
	return nil
}

// Format 0 has no grace period for an nsqd whose connection is reset, so a new cluster must not
// serve in that format, even if a founder dies before the first election.
func TestNewClusterStartsInTheNewestFormat(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.AddCluster("r", 3)
		w.launch(c...)
		c.Without(w.firstFounder(c))[0].Kill()
		if format := w.status(c.AwaitLeader()).Registry.EntryFormat; format != fsm.MaxFormat {
			w.Errorf("the cluster serves in format %d", format)
		}
	})
}

func TestEveryReplicaReportsTheFormat(t *testing.T) {
	simulate(t, func(w *world) {
		for _, r := range w.startCluster(3) {
			s := w.status(r)
			if s.Registry.EntryFormat != fsm.MaxFormat {
				w.Errorf("%s reports format %d", r, s.Registry.EntryFormat)
			}
			for _, m := range s.Members {
				if m.EntryFormat != fsm.MaxFormat {
					w.Errorf("%s reports that %s supports format %d", r, m.Name, m.EntryFormat)
				}
			}
		}
	})
}

// addSurplus installs more replicas than they expect. joinAddrs lists the -join addresses.
func (w *world) addSurplus(size, expect int, joinAddrs string) (c cluster) {
	for i := range size {
		c = append(c, w.AddReplica(fmt.Sprint("r", i+1), "-join="+joinAddrs, fmt.Sprint("-bootstrap-expect=", expect)))
	}
	return c
}

// checkOneCluster fails the test if the running replicas belong to different clusters.
func (w *world) checkOneCluster(c cluster) {
	var first replica
	for _, r := range c.Running() {
		switch id := w.status(r).ClusterID; {
		case id == "":
		case first == nil:
			first = r
		case id != w.status(first).ClusterID:
			w.Fatalf("%s and %s are in different clusters", first, r)
		}
	}
}

func TestMoreReplicasThanExpectedFormOneCluster(t *testing.T) {
	for name, c := range map[string]struct {
		size, expect int
		join         string
	}{
		"five that know each other": {5, 3, "r1,r2,r3,r4,r5"},
		"five that know three":      {5, 3, "r1,r2,r3"},
		"seven that know three":     {7, 3, "r1,r2,r3"},
		"three that expect one":     {3, 1, "r1,r2,r3"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				all := w.addSurplus(c.size, c.expect, c.join)
				w.launch(all...)
				w.Await("the cluster forms", all.Healthy)
			})
		})
	}
}

// byID returns the replicas in the order of their IDs.
func (w *world) byID(c cluster) cluster {
	return slices.SortedFunc(slices.Values(c), func(a, b replica) int {
		return strings.Compare(w.status(a).ID, w.status(b).ID)
	})
}

// spareProbes exempts the periodic test writes from the faults of a replica's disk.
func spareProbes(r replica) {
	r.AlterHost = func(h *host.Host) {
		sync := h.SyncHook
		h.SyncHook = func(path string) error {
			if strings.Contains(path, "incoming-") {
				return nil
			}
			return sync(path)
		}
	}
}

// A replica stalls in the middle of its bootstrap, and is cut off together with one of its founders.
// The remaining founder and two newcomers are as many as expected, but must not form a second cluster,
// even after that founder has restarted.
func TestStalledBootstrapBlocksASecondOne(t *testing.T) {
	simulate(t, func(w *world) {
		all := w.addSurplus(5, 3, "r1,r2,r3,r4,r5")
		for _, r := range all {
			spareProbes(r)
		}
		w.launch(all[:3]...)
		founders, late := w.byID(all[:3]), all[3:]
		stalled, torn := founders[0], founders[2]
		<-stalled.Disk.HangAt(1)
		w.Partition(founders[:2]...)
		torn.Kill()
		w.launch(torn, late[0], late[1])
		time.Sleep(time.Minute)
		stalled.Disk.Repair()
		time.Sleep(5 * time.Second)
		w.checkOneCluster(all)
		w.awaitWaitingFor(w.byID(all.Without(founders[:2]...))[0], stalled.Name()+" may be forming a cluster")
		w.Heal()
		w.AwaitWithin(time.Minute, "the cluster forms", all.Healthy)
	})
}

// Two pairs of replicas reach the fifth, but not each other.
func TestFoundersThatShareOneReplica(t *testing.T) {
	simulate(t, func(w *world) {
		all := w.addSurplus(5, 3, "r1,r2,r3,r4,r5")
		for _, a := range all[:2] {
			for _, b := range all[3:] {
				w.Net.SetLink(a.Machine, b.Machine, simnet.Link{Down: true})
			}
		}
		w.launch(all...)
		time.Sleep(time.Minute)
		w.checkOneCluster(all)
		w.Heal()
		w.AwaitWithin(time.Minute, "the cluster forms", all.Healthy)
	})
}

// The pledges to a founder do not outlast its data.
func TestFounderLosesItsDiskDuringTheBootstrap(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.AddCluster("r", 3)
		w.launch(c...)
		first := w.firstFounder(c)
		first.Kill()
		first.Wipe()
		w.launch(first)
		w.AwaitWithin(time.Minute, "the cluster forms", c.Healthy)
	})
}

// inPlainAndTLS runs a test twice, with the flags for each kind of cluster port. With TLS, every
// cluster encrypts its gossip with keys of its own.
func inPlainAndTLS(t *testing.T, body func(w *world, flags ...string)) {
	t.Run("plain", func(t *testing.T) { simulate(t, func(w *world) { body(w) }) })
	t.Run("TLS", func(t *testing.T) { simulate(t, func(w *world) { body(w, w.requireTLS()...) }) })
}

// Standalone replicas are told at the same moment to join each other, in a pair or in a ring.
func TestStandaloneReplicasJoinEachOther(t *testing.T) {
	inPlainAndTLS(t, func(w *world, flags ...string) {
		for _, names := range [][]string{{"a1", "a2"}, {"b1", "b2", "b3"}} {
			var c cluster
			for _, name := range names {
				c = append(c, w.startSingle(name, flags...))
			}
			time.Sleep(time.Second)
			var joins []func() error
			for i, r := range c {
				joins = append(joins, inBackground(func() error { return join(r, names[(i+1)%len(names)]) }))
			}
			for _, wait := range joins {
				w.Logf("the result of a join: %v", wait())
			}
			time.Sleep(time.Second)
			w.awaitReady(c...)
		}
	})
}
