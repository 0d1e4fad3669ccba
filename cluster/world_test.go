package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// world is a simulation of one cluster. Its methods take and return the replicas that the daemons have
// opened, so that a test can reach their components.
type world struct {
	*simulation.World
	// drops is the filter that drop has installed.
	drops atomic.Pointer[func(message) bool]
	// logSyncs maps the name of a replica to the function that onLogSync has installed.
	logSyncs sync.Map
}

// simulate runs a test in a simulation. It does not run in parallel, because some tests measure the heap.
func simulate(t *testing.T, test func(t *testing.T, w *world)) {
	t.Helper()
	simulation.Run(t, 1, func(w *simulation.World) {
		cluster.UseNetwork(w.T, w.Net)
		test(w.T, &world{World: w})
	})
}

// keepDeadVoters stops the leader from removing a dead voter as soon as the cluster can spare it.
const keepDeadVoters = "-dead-after=1h"

// addCluster installs r1, r2 and so on, without starting them.
func (w *world) addCluster(size int, flags ...string) simulation.Cluster {
	return w.AddCluster("r", size, flags...)
}

// startCluster starts r1, r2 and so on, and waits until they have formed a cluster.
func (w *world) startCluster(size int, flags ...string) []*cluster.Replica {
	w.T.Helper()
	return w.form(w.addCluster(size, flags...))
}

// form is like startCluster for daemons that are already installed.
func (w *world) form(daemons simulation.Cluster) []*cluster.Replica {
	w.T.Helper()
	for _, d := range daemons {
		w.start(d)
	}
	w.ready()
	for _, r := range w.running() {
		cluster.AwaitKeys(w.T, r)
	}
	return w.running()
}

// start starts a daemon at a new address, and returns its replica as soon as that is open.
func (w *world) start(d *simulation.Replica) *cluster.Replica {
	alter := d.AlterHost // The test's own faults, which outlast this start.
	defer func() { d.AlterHost = alter }()
	d.Move()
	address := fmt.Sprint(d.Machine.Addr(), ":", cluster.ClusterPortNumber)
	d.AlterHost = func(h *host.Host) {
		w.tapMessages(h, address)
		w.tapLogSyncs(h, d.Name())
		if alter != nil {
			alter(h)
		}
	}
	w.Must(d.Start("-cluster-address=" + address))
	return w.awaitOpened(d, nil)
}

// awaitOpened waits until a daemon has opened a replica other than previous.
func (w *world) awaitOpened(d *simulation.Replica, previous *cluster.Replica) (r *cluster.Replica) {
	w.Await(d.Name()+" opens its replica", func() error {
		if r = d.Opened(); r == nil || r == previous {
			return errors.Join(errors.New("it has not"), d.Err())
		}
		return nil
	})
	return r
}

func (w *world) stop(replicas ...*cluster.Replica) {
	for _, r := range replicas {
		w.Must(w.daemon(r).Stop())
	}
}

// startAgain starts the daemon of a stopped replica, and returns the new replica.
func (w *world) startAgain(r *cluster.Replica) *cluster.Replica { return w.start(w.daemon(r)) }

// restartAll stops the running replicas, then starts all replicas and waits until they are ready.
func (w *world) restartAll() {
	w.T.Helper()
	w.stop(w.running()...)
	for _, d := range w.daemons() {
		w.start(d)
	}
	w.ready()
}

func (w *world) daemons() simulation.Cluster { return w.Replicas() }

// daemon returns the installation that has opened r.
func (w *world) daemon(r *cluster.Replica) *simulation.Replica {
	all := w.daemons()
	return all[slices.IndexFunc(all, func(d *simulation.Replica) bool { return d.Name() == r.Name() })]
}

func (w *world) running() (all []*cluster.Replica) {
	for _, d := range w.daemons() {
		if r := d.Opened(); r != nil {
			all = append(all, r)
		}
	}
	return all
}

// others returns the running replicas, except for the given ones.
func (w *world) others(excluded ...*cluster.Replica) []*cluster.Replica {
	return slices.DeleteFunc(w.running(), func(r *cluster.Replica) bool { return slices.Contains(excluded, r) })
}

func (w *world) leader() *cluster.Replica { return w.daemons().AwaitLeader().Opened() }

func (w *world) follower() *cluster.Replica { return w.others(w.leader())[0] }

// ready waits until all running replicas are ready.
func (w *world) ready() {
	w.T.Helper()
	for _, r := range w.running() {
		cluster.WaitReady(w.T, r)
	}
}

// checkSameState waits until the running replicas have applied all their changes, and compares their answers.
func (w *world) checkSameState() {
	w.T.Helper()
	eventually.True(w.T, 2*eventually.Soon, "all replicas agree", func() error {
		for _, r := range w.running() {
			if n := r.Journal().Length(); n > 0 {
				return fmt.Errorf("%s has %d changes pending", r.Name(), n)
			}
		}
		return w.daemons().Agree()
	})
}

// checkNoneFailed checks that no daemon has exited with an error.
func (w *world) checkNoneFailed() {
	w.Settle()
	for _, d := range w.daemons() {
		if err := d.Err(); err != nil {
			w.Errorf("%s has ended: %v", d, err)
		}
	}
}

func (w *world) awaitVoter(id string) {
	w.T.Helper()
	eventually.True(w.T, 2*eventually.Soon, "the replica is a voter", func() error {
		if got := w.leader().Directory().Role(id); got != "voter" {
			return fmt.Errorf("is %s", got)
		}
		return nil
	})
}

// awaitDead waits until the leader considers the replica with the given id dead.
func (w *world) awaitDead(id string) {
	w.T.Helper()
	eventually.True(w.T, 3*eventually.Soon, "replica dead", func() error {
		return w.leader().Detector().CheckDead(w.Context(), id)
	})
}

// log returns what all daemons have logged.
func (w *world) log() string {
	var all strings.Builder
	for _, d := range w.daemons() {
		all.WriteString(d.Log())
	}
	return all.String()
}

// awaitLine waits until a log has a line that contains all parts.
func (w *world) awaitLine(log func() string, parts ...string) {
	w.Await(fmt.Sprintf("a line with %q", parts), func() error {
		for line := range strings.Lines(log()) {
			if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
				return nil
			}
		}
		return errors.New("there is no such line")
	})
}

// atEnd calls f before the daemons stop. A function given to T.Cleanup runs only after the simulation
// has checked their sockets.
func (w *world) atEnd(f func()) {
	w.Go(func(ctx context.Context) {
		<-ctx.Done()
		f()
	})
}
