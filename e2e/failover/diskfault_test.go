package failover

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

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// registrar is an nsqd at one replica that registers one new topic after another. It never repeats a topic that was
// answered OK, because that would hide a loss.
type registrar struct {
	name string
	at   *harness.Replica

	mu   sync.Mutex
	ok   []string // the topics that were answered OK
	last error
}

// registerPause is the time between two REGISTERs. It keeps a case at some hundred topics.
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

// serve keeps one connection until an error. n is the number of the next topic.
func (w *registrar) serve(ctx context.Context, n *int) error {
	c, err := harness.Connect(w.at.Lookupd, w.name)
	if err != nil {
		return err
	}
	defer c.Close()
	c.Timeout = harness.FakeNsqdTimeout
	for ; ctx.Err() == nil; *n++ {
		topic := fmt.Sprintf("%s-%d", w.name, *n)
		answer, err := c.Command("REGISTER " + topic)
		switch {
		case err != nil:
			return err
		case answer == "OK":
			w.mu.Lock()
			w.ok = append(w.ok, topic)
			w.mu.Unlock()
		case !strings.HasPrefix(answer, "E_PENDING"): // the replica may still commit it
			return fmt.Errorf("REGISTER: answered %q", answer)
		}
		harness.Sleep(ctx, registerPause)
	}
	return nil
}

func (w *registrar) answered() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.ok)
}

// registrars are the registrars of a cluster, one at each replica.
type registrars []*registrar

// startRegistrars starts them, and returns a function that stops them.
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

// goOn waits until each registrar, except those at the given replicas, got OK some more times.
func (ws registrars) goOn(t *testing.T, but ...*harness.Replica) {
	t.Helper()
	const more = 10
	before := map[*registrar]int{}
	for _, w := range ws {
		if !slices.Contains(but, w.at) {
			before[w] = len(w.answered())
		}
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		for w, n := range before {
			if got := len(w.answered()); got < n+more {
				w.mu.Lock()
				defer w.mu.Unlock()
				return fmt.Errorf("%s was told OK for %d more topics, want %d; its last connection: %v",
					w.name, got-n, more, w.last)
			}
		}
		return nil
	})
}

// kept waits until all running replicas have every topic that was answered OK so far. They must also still list the
// nsqds of the victims.
func (b *brokenDisk) kept(t *testing.T, ws registrars, victims ...*harness.Replica) {
	t.Helper()
	var told []string
	for _, w := range ws {
		told = append(told, w.answered()...)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return b.CheckAll(func(l *harness.Lookupd) error {
			return errors.Join(harness.HasAllTopics(l, told), ws.listed(l, victims))
		})
	})
}

// listed returns nil when the replica lists the nsqds of the given replicas, each with its first and its last topic.
func (ws registrars) listed(l *harness.Lookupd, at []*harness.Replica) error {
	for _, w := range ws {
		if !slices.Contains(at, w.at) {
			continue
		}
		ok := w.answered()
		if err := errors.Join(l.HasProducers(ok[0], w.key()), l.HasProducers(ok[len(ok)-1], w.key())); err != nil {
			return err
		}
	}
	return nil
}

// brokenDisk is a cluster in which the disk of one replica breaks.
type brokenDisk struct {
	*harness.Deployment
	says string // the error with which the replica exits; with noSpace it keeps running
}

const (
	steadyTopic = "steady"
	noSpace     = "no space left on device"
)

// diskCluster adds an nsqd that reconnects when its replica exits. The tests look up its topic all the time.
func diskCluster(t *testing.T, c *harness.Cluster, says string) *brokenDisk {
	t.Helper()
	b := &brokenDisk{Deployment: &harness.Deployment{Cluster: c}, says: says}
	b.Nsqds = []*harness.FakeNsqd{harness.StartFakeNsqd(t, "steady", c.TCPAddresses(), steadyTopic+" c")}
	b.WaitRecovered(t)
	return b
}

// diskArgs make OK mean "committed", and keep sessions longer than the replica waits for a disk that hangs.
var diskArgs = []string{"-register-window", "0", "-replica-grace", "60s"}

// outlives waits until a replica reports that its disk is full, and repairs the disk.
func (b *brokenDisk) outlives(t *testing.T, v *harness.Replica, repair func()) {
	t.Helper()
	harness.Eventually(t, harness.ClusterTimeout, func() error { return v.Unavailable("/readyz", "disk is full") })
	repair()
}

// breaks breaks the disks of the victims, one after another, while nsqds register at all replicas. It repairs each disk
// after the replica has exited, or has reported that the disk is full.
func (b *brokenDisk) breaks(
	t, whole *testing.T,
	strike func(*harness.Replica) (repair func()),
	victims ...*harness.Replica,
) {
	t.Helper()
	stopWatch := b.WatchLookups(t, steadyTopic, "steady:4150")
	ws, stop := startRegistrars(t, b.Cluster, strings.ReplaceAll(filepath.Base(t.Name()), " ", "-"))
	ws.goOn(t)
	var repair []func()
	for i, v := range victims {
		repair = append(repair, strike(v))
		ws.goOn(t, victims[:i+1]...)
	}
	for i, v := range victims {
		if b.says == noSpace {
			b.outlives(t, v, repair[i])
		} else {
			endsItself(t, v, v.Process, repair[i], b.says, "start again")
		}
	}
	b.kept(t, ws, victims...)
	ws.goOn(t, victims...)
	for _, v := range victims {
		if b.says != noSpace {
			v.Launch(whole)
		}
	}
	b.WaitForLeader(t)
	ws.goOn(t)
	stop()
	stopWatch()
	harness.Eventually(t, harness.ClusterTimeout, b.level)
	b.kept(t, ws)
}

// level returns nil when all running replicas have the same registry. It is faster than agree, which asks for every
// topic.
func (b *brokenDisk) level() error {
	index, err := b.CaughtUp()
	if err != nil {
		return err
	}
	return errors.Join(b.SameResponse(fmt.Sprintf("/cluster/fingerprint?index=%d", index)), b.SameResponse("/topics"))
}

// TestClusterDisk breaks the disks of running replicas. A replica gives up a disk that hangs after ten seconds, so that
// one cluster is enough for a follower and the leader.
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
			b.breaks(t, t, func(r *harness.Replica) func() { return tt.fault.strike(t, r) }, chosen...)
		})
	}
}

// TestStartOnBrokenDisk starts a new replica, and an old one, on a broken disk. The replica waits for a disk that
// hangs.
func TestStartOnBrokenDisk(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	needsStrace(t)
	for _, fault := range diskFaults[:2] {
		t.Run(fault.name, func(t *testing.T) {
			r := harness.NewReplica(t, "r1", "-register-window", "0")
			fails := func() { endsItself(t, r, fault.startOnBroken(t, r), func() {}, fault.says, "check the disk") }
			fails()
			r.Start(t)
			harness.MustConnect(t, r.Lookupd, "nsqd", "kept")
			if code := r.Stop(t, syscall.SIGTERM); code != 0 {
				t.Fatalf("exit code %d", code)
			}
			fails()
			r.Start(t)
			if topics, err := r.Topics(); err != nil || !slices.Contains(topics, "kept") {
				t.Errorf("topics %v, error %v", topics, err)
			}
		})
	}
}

// TestClusterDiskReallyFull fills the file system of one replica. Each role has its own cluster, because a log that was
// full once has free pages, which hide a full disk for a while.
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
			b.until(t, t, victim, role)
			filler := filepath.Join(filepath.Dir(small), "filler")
			b.breaks(t, t, func(*harness.Replica) func() {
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

// until restarts leaders until the victim has that role.
func (b *brokenDisk) until(t, whole *testing.T, victim *harness.Replica, role string) {
	t.Helper()
	for leader := b.WaitForLeader(t); (leader == victim) != (role == harness.LeaderRole); leader = b.WaitForLeader(t) {
		if code := leader.Stop(t, syscall.SIGTERM); code != 0 {
			t.Fatalf("%s: exit code %d", leader.Name, code)
		}
		b.WaitForLeader(t)
		leader.Launch(whole)
	}
	b.WaitRecovered(t)
}

// TestLoneReplicaOnAFullDisk fills the disk of a cluster of one. The replica answers lookups, is not ready, answers no
// nsqd OK, and starts no election. When the disk has space, it accepts changes again.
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
	// though no client writes
	harness.Eventually(t, harness.Timeout, func() error { return r.Unavailable("/readyz", "disk is full") })
	w := &registrar{name: "new", at: r}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.run(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait() })
	before, told := r.Term(t), len(w.answered())
	harness.Sleep(ctx, 5*time.Second) // in which nothing may happen
	if now, ok := r.Term(t), len(w.answered()); now != before || ok != told {
		t.Errorf("term %d, then %d; %d REGISTERs were answered OK", before, now, ok-told)
	}
	if topics, err := r.Topics(); err != nil || !slices.Contains(topics, "kept") {
		t.Errorf("topics %v, error %v", topics, err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.ClusterTimeout, func() error { return r.Get("/readyz", nil) })
	registrars{w}.goOn(t)
	if err := harness.HasAllTopics(r.Lookupd, w.answered()); err != nil {
		t.Error(err)
	}
}
