package restarts

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// newDeployment starts n fake nsqds, each of which tries the replicas in a different order.
func newDeployment(t *testing.T, c *harness.Cluster, n int) *harness.Deployment {
	t.Helper()
	w := &harness.Deployment{Cluster: c}
	for i := range n {
		first := i % len(c.Replicas)
		addresses := slices.Concat(c.TCPAddresses()[first:], c.TCPAddresses()[:first])
		w.Nsqds = append(w.Nsqds, harness.StartFakeNsqd(t, fmt.Sprintf("nsqd-%d", i), addresses,
			fmt.Sprintf("shared c%d", i), fmt.Sprintf("own-%d", i), fmt.Sprintf("own-%d e#ephemeral", i)))
	}
	w.WaitRecovered(t)
	return w
}

// servedBy returns the replica that c is connected to.
func servedBy(t *testing.T, w *harness.Deployment, c *harness.FakeNsqd) *harness.Replica {
	t.Helper()
	var at string
	harness.Eventually(t, harness.Timeout, func() (err error) {
		at, err = c.ConnectedTo()
		return err
	})
	i := slices.Index(w.TCPAddresses(), at)
	return w.Replicas[i]
}

// kill signals all victims before it waits for any, so that they die together.
func kill(t *testing.T, victims ...*harness.Replica) {
	t.Helper()
	for _, r := range victims {
		if err := r.Cmd.Process.Signal(os.Kill); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range victims {
		r.Kill()
	}
}

// TestClusterKill kills replicas with SIGKILL while fake nsqds reconnect as real ones do. All cases
// share one cluster, so each starts from the state that the earlier ones left.
func TestClusterKill(t *testing.T) {
	t.Parallel()
	w := newDeployment(t, harness.NewCluster(t, 3), 6)
	// Restarted processes must outlive the subtest that starts them.
	whole := t
	restart := func(t *testing.T, victims ...*harness.Replica) {
		for _, r := range victims {
			r.Launch(whole)
		}
		w.WaitRecovered(t)
	}
	one := func(choose func(*testing.T) *harness.Replica) func(*testing.T) {
		return func(t *testing.T) {
			r := choose(t)
			kill(t, r)
			w.WaitRecovered(t)
			restart(t, r)
		}
	}
	for _, tt := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"leader", one(func(t *testing.T) *harness.Replica { return w.WaitForLeader(t) })},
		{"replica of an nsqd", one(func(t *testing.T) *harness.Replica { return servedBy(t, w, w.Nsqds[0]) })},
		{"follower in a storm", func(t *testing.T) { killDuringStorm(t, w, kill, restart) }},
		{"two of three", func(t *testing.T) {
			two := slices.Clone(w.Replicas[:2])
			kill(t, two...)
			left := w.Replicas[2]
			// It "cannot commit" or is "unable to commit": a new replica may take the nsqds that move to it for shared.
			harness.Eventually(t, harness.Timeout, func() error { return left.Unavailable("/readyz", " commit") })
			stillLists(t, w, left)
			restart(t, two...)
		}},
		{"all", func(t *testing.T) {
			kill(t, w.Replicas...)
			restart(t, w.Replicas...)
		}},
		{"nsqd reconnects with fewer topics", func(t *testing.T) {
			victim := w.Follower(t)
			reconnectWithFewerTopics(t, w, victim, func() { kill(t, victim) })
			restart(t, victim)
		}},
		{"clients leave", func(t *testing.T) {
			for _, c := range w.Nsqds[3:] {
				c.Stop()
			}
			w.Nsqds = w.Nsqds[:3]
			w.WaitRecovered(t)
		}},
	} {
		if !t.Run(tt.name, tt.run) {
			return
		}
	}
}

// reconnectWithFewerTopics kills an nsqd's replica and reconnects the nsqd to another one with only
// some of its topics. The other topics must be dropped at its first PING.
func reconnectWithFewerTopics(t *testing.T, w *harness.Deployment, victim *harness.Replica, kill func()) {
	t.Helper()
	const key = "nsqd-less:4150"
	listed := func(old ...string) func() error {
		return func() error {
			return w.CheckAll(func(l *harness.Lookupd) error {
				return errors.Join(l.HasProducers("stays", key), l.HasProducers("goes", old...))
			})
		}
	}
	before := harness.MustConnect(t, victim.Lookupd, "nsqd-less", "stays c", "goes c")
	if err := before.ExpectOK("PING"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, listed(key))
	kill()
	other := w.WaitForLeader(t)
	after := harness.MustConnect(t, other.Lookupd, "nsqd-less", "stays c")
	// Until its first PING, the nsqd might still register the missing topic.
	harness.Throughout(t, time.Second, listed(key))
	if err := after.ExpectOK("PING"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, listed())
	after.Close()
}

// stillLists checks that a replica without a leader keeps serving reads from its local state.
func stillLists(t *testing.T, w *harness.Deployment, r *harness.Replica) {
	t.Helper()
	harness.Throughout(t, time.Second, func() error { return harness.ListsExactly(r.Lookupd, w.Nsqds) })
}

const (
	stormClients = 20
	stormTopics  = 100
)

// killDuringStorm kills a follower while many nsqds are registering.
func killDuringStorm(t *testing.T, w *harness.Deployment, kill, restart func(*testing.T, ...*harness.Replica)) {
	var topics []string
	for i := range stormTopics {
		topics = append(topics, fmt.Sprintf("storm-%d", i), fmt.Sprintf("storm-%d c", i))
	}
	victim := w.Follower(t)
	before := w.Nsqds
	var come []*harness.FakeNsqd
	for i := range stormClients {
		come = append(come, harness.StartFakeNsqd(t, fmt.Sprintf("storm-%d", i), w.TCPAddresses()[i%3:], topics...))
	}
	harness.Eventually(t, harness.Timeout, func() error { return harness.HaveSent(come, stormClients*stormTopics/10) })
	kill(t, victim)
	if harness.HaveSent(come, 2*stormClients*stormTopics) == nil {
		t.Error("the storm was over before the kill")
	}
	w.Nsqds = append(slices.Clone(before), come...)
	w.WaitRecovered(t)
	restart(t, victim)
	for _, c := range come {
		c.Stop()
	}
	w.Nsqds = before
	w.WaitRecovered(t)
}

// TestClusterPause pauses the leader and a follower in turn, until the others have taken over, and
// then resumes them.
func TestClusterPause(t *testing.T) {
	t.Parallel()
	const pause = 10 * time.Second
	w := newDeployment(t, harness.NewCluster(t, 3), 6)
	for _, tt := range []struct {
		name   string
		choose func(*testing.T) *harness.Replica
	}{
		{"leader", func(t *testing.T) *harness.Replica { return w.WaitForLeader(t) }},
		{"follower", func(t *testing.T) *harness.Replica { return w.Follower(t) }},
	} {
		ok := t.Run(tt.name, func(t *testing.T) {
			victim := tt.choose(t)
			victim.Pause(t)
			end := time.Now().Add(pause)
			w.WaitRecovered(t)
			harness.Throughout(t, time.Until(end), func() error {
				return w.CheckAll(func(l *harness.Lookupd) error { return harness.ListsExactly(l, w.Nsqds) })
			})
			victim.Resume(t)
			w.WaitRecovered(t)
		})
		if !ok {
			return
		}
	}
}

// TestClusterRollingRestart restarts the replicas one at a time, as an upgrade does. No lookup may
// miss a producer.
func TestClusterRollingRestart(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	var clients []*harness.FakeNsqd
	// These three connections act as one nsqd that lists all replicas.
	for _, address := range c.TCPAddresses() {
		clients = append(clients, harness.StartFakeNsqd(t, "nsqd-all", []string{address}, "kept c"))
	}
	for i, address := range c.TCPAddresses() {
		clients = append(clients, harness.StartFakeNsqd(t, fmt.Sprintf("nsqd-one-%d", i), []string{address}, "kept c"))
	}
	w := &harness.Deployment{Cluster: c, Nsqds: clients}
	w.WaitRecovered(t)
	stop := w.WatchLookups(t, "kept", "nsqd-all:4150", "nsqd-one-0:4150", "nsqd-one-1:4150", "nsqd-one-2:4150")
	for _, r := range w.Replicas {
		if code := r.Stop(t, syscall.SIGTERM); code != 0 {
			t.Errorf("%s: exit code %d", r.Name, code)
		}
		w.WaitForLeader(t)
		r.Launch(t)
		w.WaitRecovered(t)
	}
	stop()
}
