package e2e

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
)

// registrar is an nsqd at one replica that registers one new topic after another. It never repeats a topic that was
// answered OK, because that would hide a loss.
type registrar struct {
	name string
	at   *replica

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
		wait(ctx, registerPause)
	}
}

// serve keeps one connection until an error. n is the number of the next topic.
func (w *registrar) serve(ctx context.Context, n *int) error {
	c, err := connect(w.at.lookupd, w.name)
	if err != nil {
		return err
	}
	defer c.Close()
	c.timeout = clientTimeout
	for ; ctx.Err() == nil; *n++ {
		topic := fmt.Sprintf("%s-%d", w.name, *n)
		answer, err := c.command("REGISTER " + topic)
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
		wait(ctx, registerPause)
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
func startRegistrars(t *testing.T, c *cluster, name string) (registrars, func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	var ws registrars
	for _, r := range c.replicas {
		w := &registrar{name: name + "-" + r.name, at: r}
		ws = append(ws, w)
		wg.Go(func() { w.run(ctx) })
	}
	stop := func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	return ws, stop
}

// goOn waits until each registrar, except those at the given replicas, got OK some more times.
func (ws registrars) goOn(t *testing.T, but ...*replica) {
	t.Helper()
	const more = 10
	before := map[*registrar]int{}
	for _, w := range ws {
		if !slices.Contains(but, w.at) {
			before[w] = len(w.answered())
		}
	}
	eventually(t, clusterPatience, func() error {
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
func (b *brokenDisk) kept(t *testing.T, ws registrars, victims ...*replica) {
	t.Helper()
	var told []string
	for _, w := range ws {
		told = append(told, w.answered()...)
	}
	eventually(t, patience, func() error {
		return b.everywhere(func(l *lookupd) error { return errors.Join(hasAll(l, told), ws.listed(l, victims)) })
	})
}

func hasAll(l *lookupd, want []string) error {
	topics, err := l.topics()
	if err != nil {
		return err
	}
	slices.Sort(topics)
	for _, topic := range want {
		if _, found := slices.BinarySearch(topics, topic); !found {
			return fmt.Errorf("%s has lost %s, which was answered OK", l.name, topic)
		}
	}
	return nil
}

// listed returns nil when the replica lists the nsqds of the given replicas, each with its first and its last topic.
func (ws registrars) listed(l *lookupd, at []*replica) error {
	for _, w := range ws {
		if !slices.Contains(at, w.at) {
			continue
		}
		ok := w.answered()
		if err := errors.Join(l.hasProducers(ok[0], w.key()), l.hasProducers(ok[len(ok)-1], w.key())); err != nil {
			return err
		}
	}
	return nil
}

// brokenDisk is a cluster in which the disk of one replica breaks.
type brokenDisk struct {
	*clientCluster
	says string // the error with which the replica exits; with noSpace it keeps running
}

const (
	steadyTopic = "steady"
	noSpace     = "no space left on device"
)

// diskCluster adds an nsqd that reconnects when its replica exits. The tests look up its topic all the time.
func diskCluster(t *testing.T, c *cluster, says string) *brokenDisk {
	t.Helper()
	b := &brokenDisk{clientCluster: &clientCluster{cluster: c}, says: says}
	b.clients = []*client{startClient(t, "steady", c.tcp(), steadyTopic+" c")}
	b.recovers(t)
	return b
}

// diskArgs make OK mean "committed", and keep sessions longer than the replica waits for a disk that hangs.
var diskArgs = []string{"-register-window", "0", "-replica-grace", "60s"}

// outlives waits until a replica reports that its disk is full, and repairs the disk.
func (b *brokenDisk) outlives(t *testing.T, v *replica, repair func()) {
	t.Helper()
	eventually(t, clusterPatience, func() error { return v.refuses("/readyz", "disk is full") })
	repair()
}

// breaks breaks the disks of the victims, one after another, while nsqds register at all replicas. It repairs each disk
// after the replica has exited, or has reported that the disk is full.
func (b *brokenDisk) breaks(t, whole *testing.T, strike func(*replica) (repair func()), victims ...*replica) {
	t.Helper()
	stopWatch := b.watch(t, steadyTopic, "steady:4150")
	ws, stop := startRegistrars(t, b.cluster, strings.ReplaceAll(filepath.Base(t.Name()), " ", "-"))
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
			v.endsItself(t, v.process, repair[i], b.says, "start again")
		}
	}
	b.kept(t, ws, victims...)
	ws.goOn(t, victims...)
	for _, v := range victims {
		if b.says != noSpace {
			v.launch(whole)
		}
	}
	b.settle(t)
	ws.goOn(t)
	stop()
	stopWatch()
	eventually(t, clusterPatience, b.level)
	b.kept(t, ws)
}

// level returns nil when all running replicas have the same registry. It is faster than agree, which asks for every
// topic.
func (b *brokenDisk) level() error {
	index, err := b.caughtUp()
	if err != nil {
		return err
	}
	return errors.Join(b.same(fmt.Sprintf("/cluster/fingerprint?index=%d", index)), b.same("/topics"))
}

// TestClusterDisk breaks the disks of running replicas. A replica gives up a disk that hangs after ten seconds, so that
// one cluster is enough for a follower and the leader.
func TestClusterDisk(t *testing.T) {
	oursOnly(t)
	t.Parallel()
	needsStrace(t)
	full, failing, hanging := diskFaults[0], diskFaults[1], diskFaults[2]
	for _, tt := range []struct {
		fault    diskFault
		replicas int
		roles    []string
	}{
		{hanging, 5, []string{voterRole, leaderRole}},
		{full, 3, []string{leaderRole}},
		{full, 3, []string{voterRole}},
		{failing, 3, []string{leaderRole}},
		{failing, 3, []string{voterRole}},
	} {
		t.Run(tt.fault.name+" "+strings.Join(tt.roles, " "), func(t *testing.T) {
			t.Parallel()
			b := diskCluster(t, newCluster(t, tt.replicas, diskArgs...), tt.fault.says)
			victims := map[string]*replica{leaderRole: b.settle(t), voterRole: b.follower(t)}
			var chosen []*replica
			for _, role := range tt.roles {
				chosen = append(chosen, victims[role])
			}
			b.breaks(t, t, func(r *replica) func() { return tt.fault.strike(t, r) }, chosen...)
		})
	}
}

// TestStartOnBrokenDisk starts a new replica, and an old one, on a broken disk. The replica waits for a disk that
// hangs.
func TestStartOnBrokenDisk(t *testing.T) {
	oursOnly(t)
	t.Parallel()
	needsStrace(t)
	for _, fault := range diskFaults[:2] {
		t.Run(fault.name, func(t *testing.T) {
			r := newReplica(t, "r1", "-register-window", "0")
			fails := func() { r.endsItself(t, fault.startOnBroken(t, r), func() {}, fault.says, "check the disk") }
			fails()
			r.start(t)
			mustConnect(t, r.lookupd, "nsqd", "kept")
			if code := r.stop(t, syscall.SIGTERM); code != 0 {
				t.Fatalf("exit code %d", code)
			}
			fails()
			r.start(t)
			if topics, err := r.topics(); err != nil || !slices.Contains(topics, "kept") {
				t.Errorf("topics %v, error %v", topics, err)
			}
		})
	}
}

// TestClusterDiskReallyFull fills the file system of one replica. Each role has its own cluster, because a log that was
// full once has free pages, which hide a full disk for a while.
func TestClusterDiskReallyFull(t *testing.T) {
	t.Parallel()
	for _, role := range []string{leaderRole, voterRole} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			c := prepareCluster(t, 3, diskArgs...)
			small := smallDisk(t)
			victim := c.replicas[0]
			victim.args[slices.Index(victim.args, victim.data)] = small
			victim.data = small
			for _, r := range c.replicas {
				r.launch(t)
			}
			c.settle(t)
			b := diskCluster(t, c, noSpace)
			b.until(t, t, victim, role)
			filler := filepath.Join(filepath.Dir(small), "filler")
			b.breaks(t, t, func(*replica) func() {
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
func (b *brokenDisk) until(t, whole *testing.T, victim *replica, role string) {
	t.Helper()
	for leader := b.settle(t); (leader == victim) != (role == leaderRole); leader = b.settle(t) {
		if code := leader.stop(t, syscall.SIGTERM); code != 0 {
			t.Fatalf("%s: exit code %d", leader.name, code)
		}
		b.settle(t)
		leader.launch(whole)
	}
	b.recovers(t)
}

// TestLoneReplicaOnAFullDisk fills the disk of a cluster of one. The replica answers lookups, is not ready, answers no
// nsqd OK, and starts no election. When the disk has space, it accepts changes again.
func TestLoneReplicaOnAFullDisk(t *testing.T) {
	oursOnly(t)
	t.Parallel()
	r := newReplica(t, "r1")
	small := smallDisk(t)
	r.args[slices.Index(r.args, r.data)] = small
	r.data = small
	r.start(t)
	mustConnect(t, r.lookupd, "nsqd", "kept")
	filler := filepath.Join(filepath.Dir(small), "filler")
	fill(t, filler)
	eventually(t, patience, func() error { return r.refuses("/readyz", "disk is full") }) // though no client writes
	w := &registrar{name: "new", at: r}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.run(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait() })
	before, told := r.term(t), len(w.answered())
	wait(ctx, 5*time.Second) // in which nothing may happen
	if now, ok := r.term(t), len(w.answered()); now != before || ok != told {
		t.Errorf("term %d, then %d; %d REGISTERs were answered OK", before, now, ok-told)
	}
	if topics, err := r.topics(); err != nil || !slices.Contains(topics, "kept") {
		t.Errorf("topics %v, error %v", topics, err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	eventually(t, clusterPatience, func() error { return r.get("/readyz", nil) })
	registrars{w}.goOn(t)
	if err := hasAll(r.lookupd, w.answered()); err != nil {
		t.Error(err)
	}
}

func (r *replica) term(t *testing.T) uint64 {
	t.Helper()
	var s struct{ Term uint64 }
	if err := r.get("/cluster/status", &s); err != nil {
		t.Fatal(err)
	}
	return s.Term
}
