package baddisks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// registrar simulates an nsqd that keeps registering new topics at one replica. It never repeats an
// acknowledged topic, because that would mask a lost write.
type registrar struct {
	name string
	at   *harness.Replica

	mu   sync.Mutex
	ok   []string // acknowledged topics
	last error
}

// registerPause is the delay between two REGISTERs. It limits a test case to a few hundred topics.
const registerPause = 20 * time.Millisecond

func (w *registrar) key() string { return w.name + ":4150" }

func (w *registrar) run(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		err := w.serve(ctx, &n)
		w.mu.Lock()
		w.last = err
		w.mu.Unlock()
		harness.Sleep(ctx, registerPause)
	}
}

// serve registers topics on one connection until an error occurs. n is the number of the next
// topic.
func (w *registrar) serve(ctx context.Context, n *int) error {
	c, err := harness.Connect(w.at.Lookupd, w.name)
	if err != nil {
		return err
	}
	defer c.Close()
	c.Timeout = harness.FakeNsqdTimeout
	for ; ctx.Err() == nil; *n++ {
		topic := fmt.Sprintf("%s-%d", w.name, *n)
		response, err := c.Command("REGISTER " + topic)
		switch {
		case err != nil:
			return err
		case response == "OK":
			w.mu.Lock()
			w.ok = append(w.ok, topic)
			w.mu.Unlock()
		// E_PENDING is not an error, because the replica may still commit the change.
		case !strings.HasPrefix(response, "E_PENDING"):
			return fmt.Errorf("REGISTER: answered %q", response)
		}
		harness.Sleep(ctx, registerPause)
	}
	return nil
}

func (w *registrar) responded() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.ok)
}

// registrars holds one registrar per replica.
type registrars []*registrar

// startRegistrars starts a registrar at each replica, and returns a function that stops them.
func startRegistrars(t *testing.T, c *harness.Cluster, name string) (registrars, func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	var ws registrars
	for _, r := range c.Replicas {
		w := &registrar{name: name + "-" + r.Name, at: r}
		ws = append(ws, w)
		wg.Go(func() { w.run(ctx) })
	}
	stop := func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return ws, stop
}

// waitForProgress waits until each registrar, except those at the given replicas, has had ten more
// topics acknowledged.
func (ws registrars) waitForProgress(t *testing.T, but ...*harness.Replica) {
	t.Helper()
	const more = 10
	before := map[*registrar]int{}
	for _, w := range ws {
		if !slices.Contains(but, w.at) {
			before[w] = len(w.responded())
		}
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		for w, n := range before {
			if got := len(w.responded()); got < n+more {
				w.mu.Lock()
				defer w.mu.Unlock()
				return fmt.Errorf("%s had %d more topics acknowledged, want %d; its last connection: %v",
					w.name, got-n, more, w.last)
			}
		}
		return nil
	})
}

// checkNothingLost waits until all running replicas have every topic acknowledged so far. They must
// also still list the nsqds that were connected to the victims.
func (b *brokenDisk) checkNothingLost(t *testing.T, ws registrars, victims ...*harness.Replica) {
	t.Helper()
	var told []string
	for _, w := range ws {
		told = append(told, w.responded()...)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return b.CheckAll(func(l *harness.Lookupd) error {
			return errors.Join(harness.HasAllTopics(l, told), ws.listed(l, victims))
		})
	})
}

// listed checks that l lists the registrars of the given replicas as producers of their first and
// last topics.
func (ws registrars) listed(l *harness.Lookupd, at []*harness.Replica) error {
	for _, w := range ws {
		if !slices.Contains(at, w.at) {
			continue
		}
		ok := w.responded()
		if err := errors.Join(l.HasProducers(ok[0], w.key()), l.HasProducers(ok[len(ok)-1], w.key())); err != nil {
			return err
		}
	}
	return nil
}

// brokenDisk is a cluster in which the disks of some replicas fail.
type brokenDisk struct {
	*harness.Deployment
	// says is the reason for which such a replica is not ready.
	says string
}

const (
	steadyTopic = "steady"
	noSpace     = "disk is full"
	diskHangs   = "disk hangs"
)

// diskCluster adds a fake nsqd, whose topic the tests look up continuously.
func diskCluster(t *testing.T, c *harness.Cluster, says string) *brokenDisk {
	t.Helper()
	b := &brokenDisk{Deployment: &harness.Deployment{Cluster: c}, says: says}
	b.Nsqds = []*harness.FakeNsqd{harness.StartFakeNsqd(t, "steady", c.TCPAddresses(), steadyTopic+" c")}
	b.WaitRecovered(t)
	return b
}

// diskArgs make OK mean committed while the disk works, and keep the sessions of a replica for longer
// than its disk is broken.
var diskArgs = []string{"-register-window", "0", "-replica-grace", "60s"}

// breakDisks breaks the victims' disks one after another while nsqds register at all replicas. Each
// victim must report the fault, keep serving its nsqd, and resume by itself after the repair.
func (b *brokenDisk) breakDisks(
	t *testing.T,
	strike func(*harness.Replica) (repair func()),
	victims ...*harness.Replica,
) {
	t.Helper()
	stopWatch := b.WatchLookups(t, steadyTopic, "steady:4150")
	ws, stop := startRegistrars(t, b.Cluster, strings.ReplaceAll(filepath.Base(t.Name()), " ", "-"))
	ws.waitForProgress(t)
	var repair []func()
	for i, v := range victims {
		repair = append(repair, strike(v))
		ws.waitForProgress(t, victims[:i+1]...)
	}
	for _, v := range victims {
		harness.Eventually(t, harness.ClusterTimeout, func() error { return v.Unavailable("/readyz", b.says) })
	}
	ws.waitForProgress(t)
	for _, f := range repair {
		f()
	}
	b.checkNothingLost(t, ws, victims...)
	b.WaitForLeader(t)
	ws.waitForProgress(t)
	stop()
	stopWatch()
	harness.Eventually(t, harness.ClusterTimeout, b.converged)
	b.checkNothingLost(t, ws)
}

// converged checks that all running replicas have the same registry. It is faster than
// Cluster.Converged, which requests every topic.
func (b *brokenDisk) converged() error {
	index, err := b.CaughtUp()
	if err != nil {
		return err
	}
	return errors.Join(b.SameResponse(fmt.Sprintf("/cluster/fingerprint?index=%d", index)), b.SameResponse("/topics"))
}

// TestClusterDisk breaks the disks of running replicas. A replica takes seconds to recognize a
// hung disk, so that case hangs a follower and the leader in the same cluster.
func TestClusterDisk(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	needsStrace(t)
	full, failing, hanging := diskFaults[0], diskFaults[1], diskFaults[2]
	for _, tt := range []struct {
		fault    diskFault
		replicas int
		roles    []string
	}{
		{hanging, 5, []string{harness.VoterRole, harness.LeaderRole}},
		{full, 3, []string{harness.LeaderRole}},
		{full, 3, []string{harness.VoterRole}},
		{failing, 3, []string{harness.LeaderRole}},
		{failing, 3, []string{harness.VoterRole}},
	} {
		t.Run(tt.fault.name+" "+strings.Join(tt.roles, " "), func(t *testing.T) {
			t.Parallel()
			b := diskCluster(t, harness.NewCluster(t, tt.replicas, diskArgs...), tt.fault.says)
			victims := map[string]*harness.Replica{
				harness.LeaderRole: b.WaitForLeader(t),
				harness.VoterRole:  b.Follower(t),
			}
			var chosen []*harness.Replica
			for _, role := range tt.roles {
				chosen = append(chosen, victims[role])
			}
			b.breakDisks(t, func(r *harness.Replica) func() { return tt.fault.apply(t, r) }, chosen...)
		})
	}
}

// TestStartOnBrokenDisk starts a new replica, and then one with data, on a disk that is full or
// failing. It must report the fault, and serve nsqds meanwhile.
func TestStartOnBrokenDisk(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	needsStrace(t)
	for _, fault := range diskFaults[:2] {
		t.Run(fault.name, func(t *testing.T) {
			r := harness.NewReplica(t, "r1", "-register-window", "0")
			servesOnBrokenDisk := func() {
				p := fault.startOnBroken(t, r)
				defer p.Kill()
				harness.Eventually(t, harness.ClusterTimeout,
					func() error { return r.Unavailable("/readyz", fault.says) })
				harness.MustConnect(t, r.Lookupd, "early", "new")
				if err := r.HasProducers("new", "early:4150"); err != nil {
					t.Error(err)
				}
			}
			servesOnBrokenDisk()
			r.Start(t)
			harness.MustConnect(t, r.Lookupd, "nsqd", "kept")
			if code := r.Stop(t, syscall.SIGTERM); code != 0 {
				t.Fatalf("exit code %d", code)
			}
			servesOnBrokenDisk()
			r.Start(t)
			if topics, err := r.Topics(); err != nil || !slices.Contains(topics, "kept") {
				t.Errorf("topics %v, error %v", topics, err)
			}
		})
	}
}

// TestClusterDiskReallyFull fills a real file system under one replica. Each role gets its own
// cluster, because a log that has been full once has free pages, which mask a full disk for a
// while.
func TestClusterDiskReallyFull(t *testing.T) {
	t.Parallel()
	for _, role := range []string{harness.LeaderRole, harness.VoterRole} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			c := harness.PrepareCluster(t, 3, diskArgs...)
			small := smallDisk(t)
			victim := c.Replicas[0]
			victim.Args[slices.Index(victim.Args, victim.DataPath)] = small
			victim.DataPath = small
			for _, r := range c.Replicas {
				r.Launch(t)
			}
			c.WaitForLeader(t)
			b := diskCluster(t, c, noSpace)
			b.forceRole(t, victim, role)
			filler := filepath.Join(filepath.Dir(small), "filler")
			b.breakDisks(t, func(*harness.Replica) func() {
				fill(t, filler)
				return func() {
					if err := os.Remove(filler); err != nil {
						t.Fatal(err)
					}
				}
			}, victim)
		})
	}
}

// forceRole transfers leadership so that victim has the given role.
func (b *brokenDisk) forceRole(t *testing.T, victim *harness.Replica, role string) {
	t.Helper()
	leader := victim
	if role != harness.LeaderRole {
		leader = b.Replicas[(slices.Index(b.Replicas, victim)+1)%len(b.Replicas)]
	}
	b.MakeLeader(t, leader)
	b.WaitRecovered(t)
}

// TestLoneReplicaOnAFullDisk fills the disk of a single-replica cluster. The replica keeps serving
// nsqds and lookups, reports that it is not ready and starts no election. Once there is space, it
// commits what it has acknowledged.
func TestLoneReplicaOnAFullDisk(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	r := harness.NewReplica(t, "r1")
	small := smallDisk(t)
	r.Args[slices.Index(r.Args, r.DataPath)] = small
	r.DataPath = small
	r.Start(t)
	harness.MustConnect(t, r.Lookupd, "nsqd", "kept")
	filler := filepath.Join(filepath.Dir(small), "filler")
	fill(t, filler)
	// The replica must notice the full disk even though no client is writing.
	harness.Eventually(t, harness.Timeout, func() error { return r.Unavailable("/readyz", "disk is full") })
	w := &registrar{name: "new", at: r}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.run(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait() })
	before := r.Term(t)
	harness.Sleep(ctx, 5*time.Second) // no election may occur in this time
	if now := r.Term(t); now != before {
		t.Errorf("term %d, then %d", before, now)
	}
	registrars{w}.waitForProgress(t)
	if err := harness.HasAllTopics(r.Lookupd, append(w.responded(), "kept")); err != nil {
		t.Error(err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return r.Get("/readyz", nil) })
	registrars{w}.waitForProgress(t)
	told := w.responded()
	harness.Eventually(t, harness.Timeout, func() error {
		return r.Get("/lookup?consistency=linearizable&topic="+told[0], nil)
	})
	if err := harness.HasAllTopics(r.Lookupd, told); err != nil {
		t.Error(err)
	}
}
