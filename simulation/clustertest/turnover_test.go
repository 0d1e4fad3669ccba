package clustertest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// grow adds voters to a cluster that r1 belongs to.
func (w *world) grow(c cluster, names ...string) cluster {
	for _, name := range names {
		r := w.startJoining(name)
		w.awaitVoter(r, c.Running()[0])
		c = append(c, r)
	}
	return c
}

// awaitMissing waits until every running replica has the given number of voters, and reports exactly
// the named replicas as missing.
func (w *world) awaitMissing(c cluster, voters int, names ...string) {
	for _, r := range c.Running() {
		w.awaitStatus(r, fmt.Sprintf("%d voters, and %v missing", voters, names), func(s api.Status) bool {
			var missing []string
			for _, f := range s.Findings {
				if f.Kind == diag.Missing {
					missing = append(missing, f.Where...)
				}
			}
			return s.Leader != "" && s.Voting.Voters == voters && slices.Equal(missing, names)
		})
	}
}

// A cluster that has grown to five voters survives the loss of two zones, one after the other.
func TestFiveVotersDoNotShrink(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.grow(w.startCluster(3), "r4", "r5")
		c[3].Kill()
		c[4].Kill()
		time.Sleep(time.Minute)
		w.awaitMissing(c, 5)
		c[1].Kill()
		c[2].Kill()
		w.start(c[3], c[4])
		w.create(c[0], "orders")
	})
}

// A voter that comes back with an empty disk takes only its own place, not that of another dead voter.
func TestWipedVoterReplacesOnlyItself(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(5)
		c[3].Kill()
		c[4].Kill()
		c[3].Wipe()
		w.Must(c[3].Start())
		w.awaitVoter(c[3], c[0])
		time.Sleep(5 * time.Second)
		w.awaitMissing(c, 5)
	})
}

// A removed voter is reported through restarts of all replicas, until its absence is resolved.
func TestRemovedVoterIsReportedWhileItIsMissed(t *testing.T) {
	for name, resolve := range map[string]func(w *world, c cluster) (voters int){
		"it returns": func(w *world, c cluster) int {
			w.start(c[3])
			return 4
		},
		"it is replaced": func(w *world, c cluster) int {
			w.grow(c, "r5")
			return 4
		},
		"the operator confirms": func(w *world, c cluster) int {
			w.Must(follower(c).Post("/cluster/remove?name=r4"))
			return 3
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.grow(w.startCluster(3), "r4")
				c[3].Kill()
				w.awaitMissing(c, 3, "r4")
				time.Sleep(time.Second)
				leader := c.AwaitLeader()
				leader.Kill()
				w.awaitMissing(c, 3, "r4")
				for _, r := range c.Running() {
					w.Must(r.Stop())
				}
				w.start(c[:3]...)
				w.awaitMissing(c, 3, "r4")
				w.awaitMissing(c, resolve(w, c))
			})
		})
	}
}

// A voter that gives up its vote as it stops is missed too.
func TestStoppedSurplusVoterIsMissed(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(4)
		stopped := c.AwaitLeader()
		w.Must(stopped.Stop())
		w.awaitMissing(c, 3, stopped.Name())
	})
}

// Replacing every machine raises no warning, whether the new or the old one goes first.
func TestReplacedVotersAreNotMissed(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		c[2].Kill()
		c = w.grow(c, "r4", "r5")
		w.Must(c[1].Stop())
		w.awaitMissing(c, 3)
		c = w.grow(c, "r6")
		c[0].Kill()
		w.awaitMissing(c, 3)
	})
}

// A stopping follower gives up its vote, so the two survivors keep a quorum when the leader then crashes.
func TestStoppingSurplusVoterGivesUpItsVote(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(4)
		leader := c.AwaitLeader()
		followers := c.Without(leader)
		stopped := inBackground(followers[0].Stop)
		time.Sleep(20 * time.Millisecond)
		leader.Kill()
		w.Must(stopped())
		w.create(followers[1], "orders")
	})
}

// After a recovery, the survivor stops probing a former peer once another replica has taken its address.
func TestRecoveredReplicaForgetsReplacedPeers(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.stoppedCluster()
		_, err := c[0].Recover(true)
		w.Must(err)
		c[1].Wipe()
		c[2].Wipe()
		w.start(c...)
		w.Await("the cluster is healthy", c.Healthy)
		time.Sleep(70 * time.Second) // Repeated rejections are logged once a minute.
		before := countLines(c[1], "meant for replica")
		time.Sleep(70 * time.Second)
		if now := countLines(c[1], "meant for replica"); before == 0 || now > before {
			w.Errorf("%s has logged %d rejected probes, and earlier %d", c[1], now, before)
		}
	})
}
