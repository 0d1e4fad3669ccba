package clustertest

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// readWait is the longest that a local read waits for the replica's own acknowledged changes.
const readWait = 250 * time.Millisecond

// A read includes every acknowledged change, even with a slow disk.
func TestReadYourWrites(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		r.Disk.Slow(5 * time.Millisecond)
		checkNodes := func(want int) {
			response, err := r.Get("/nodes")
			w.Must(err)
			if nodes, err := response.Producers(); err != nil || len(nodes) != want {
				w.Fatalf("the nodes are %q (error %v), want %d", nodes, err, want)
			}
		}
		for n := range 20 {
			topic := fmt.Sprint("topic-", n)
			s := w.connect(r, n)
			checkNodes(1)
			w.send(s, "REGISTER "+topic+" channel")
			w.checkListed(r, topic, n, true)
			w.send(s, "UNREGISTER "+topic)
			w.checkListed(r, topic, n, false)
			topic += "-bare" // A topic whose channels the nsqd lacks would wait for its repair.
			w.send(s, "REGISTER "+topic)
			w.checkListed(r, topic, n, true)
			disconnect(s)
			w.checkListed(r, topic, n, false)
			checkNodes(0)
		}
	})
}

func TestReadAfterPing(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne("-inactive-producer-timeout=200ms")
		s := w.connect(r, 1, "REGISTER topic")
		r.Disk.Slow(20 * time.Millisecond)
		for range 3 {
			w.awaitListed(cluster{r}, "topic", 1, false)
			w.send(s, "PING")
			w.checkListed(r, "topic", 1, true)
		}
	})
}

// A read includes an acknowledged registration without waiting for its commit.
func TestReadIncludesAPendingRegistration(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		s := w.connect(r, 1)
		w.awaitApplied(r)
		r.Disk.Hang()
		w.send(s, "REGISTER topic")
		start := time.Now()
		w.checkListed(r, "topic", 1, true)
		if waited := time.Since(start); waited >= readWait/10 {
			w.Errorf("the read waited %s", waited)
		}
		r.Disk.Repair()
		w.awaitListed(cluster{r}, "topic", 1, true)
	})
}

func TestReadWaitsForAcknowledgedChanges(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		s := w.connect(r, 1)
		for range 10 {
			w.awaitApplied(r)
			r.Disk.Hang()
			w.send(s, "REGISTER topic")
			time.AfterFunc(readWait/2, r.Disk.Repair)
			w.checkListed(r, "topic", 1, true)
			w.send(s, "UNREGISTER topic")
		}
	})
}

// After a restart, a replica does not know which entries are committed. Reads fail until it has
// applied them.
func TestNotReadyAfterARestartUntilCaughtUp(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(2)
		w.connect(c[0], 1, "REGISTER topic")
		w.agree(c)
		w.Must(c[1].Stop())
		w.Partition(c[1])
		w.Must(c[1].Start())
		_, err := c[1].Topics()
		w.checkError(err, "NOT_READY")
		w.Heal()
		w.awaitReady(c[1])
		w.checkListed(c[1], "topic", 1, true)
	})
}

// startWithLongLease starts three replicas. The first has a long lease, so if it is cut off as the
// leader, it keeps leading long after the others have elected a new one.
func (w *world) startWithLongLease() cluster {
	c := w.AddCluster("r", 3)
	c[0].Flags = append(c[0].Flags, "-raft-timeout=3s")
	return w.form(c)
}

// deposeUnnoticed makes the first replica the leader, cuts it off, and waits until there is another leader.
func (w *world) deposeUnnoticed(c cluster) (old, leader replica) {
	old = c[0]
	w.Await("the first replica leads", func() error {
		if c.AwaitLeader() == old {
			return nil
		}
		return fmt.Errorf("it does not (transfer: %v)", c.AwaitLeader().Post("/cluster/transfer?name="+old.Name()))
	})
	w.Partition(old)
	return old, c.Without(old).AwaitLeader()
}

// A leader that is cut off keeps believing for a while that it leads. It serves stale reads at the
// leader level, but linearizable reads fail until the partition heals.
func TestReadsAtADeposedLeader(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startWithLongLease()
		w.create(c[0], "before")
		var old, leader replica
		var topic string
		var stale []string
		// An election that takes several rounds outlasts the lease, so this may need another attempt.
		w.AwaitWithin(2*time.Minute, "a deposed leader serves a read", func() (err error) {
			w.Heal()
			w.agree(c)
			old, leader = w.deposeUnnoticed(c)
			topic = fmt.Sprint("after-", w.Elapsed().Milliseconds())
			w.create(leader, topic)
			stale, err = topicsAt(old, "leader")
			return err
		})
		if slices.Contains(stale, topic) || !slices.Contains(stale, "before") {
			w.Errorf("the deposed leader has the topics %q", stale)
		}
		if got, err := topicsAt(old, "linearizable"); !hasCode(err, api.ErrNotConfirmed, api.ErrNoLeader) {
			w.Errorf("a linearizable read at the deposed leader: topics %q, error %v", got, err)
		}
		w.Heal()
		w.Await("a linearizable read succeeds again", func() error {
			got, err := topicsAt(old, "linearizable")
			if err == nil && !slices.Contains(got, topic) {
				w.Fatalf("%s is missing from %q", topic, got)
			}
			return err
		})
	})
}

func TestCurrentAndPastFingerprints(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		past := []position{{1, fsm.New().State().Fingerprint().String()}}
		for i := range 10 {
			w.create(r, fmt.Sprint("topic-", i))
			s := w.registry(r)
			want := position{s.Index(), s.Fingerprint().String()}
			if got := w.position(r); got != want {
				w.Errorf("the current fingerprint is %+v, want %+v", got, want)
			}
			past = append(past, want)
		}
		for _, want := range past {
			if got, err := positionAt(r, want.Index); err != nil || got != want {
				w.Errorf("got %+v (error %v), want %+v", got, err, want)
			}
		}
	})
}

func TestFingerprintNotReached(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		for _, index := range []uint64{w.position(r).Index + 2, 1 << 62} {
			_, err := positionAt(r, index)
			w.checkError(err, "INDEX_NOT_REACHED")
		}
	})
}

func TestFingerprintWaitsBriefly(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		next := w.position(r).Index + 1
		var got position
		wait := inBackground(func() (err error) {
			got, err = positionAt(r, next)
			return err
		})
		time.Sleep(100 * time.Millisecond)
		w.create(r, "topic")
		if err := wait(); err != nil || got != w.position(r) {
			w.Errorf("got %+v (error %v), want %+v", got, err, w.position(r))
		}
	})
}

// Only -read-consistency keeps a replica without a leader from serving lookups.
func TestDefaultConsistencyLevel(t *testing.T) {
	simulate(t, func(w *world) {
		levels := []string{"local", "leader", "linearizable"}
		c := w.AddCluster("r", len(levels))
		for i, r := range c {
			r.Flags = append(r.Flags, "-read-consistency="+levels[i])
		}
		w.form(c)
		w.create(c[0], "jobs")
		w.agree(c)
		check := func(r replica, target string, wantServed bool) {
			want := http.StatusServiceUnavailable
			if wantServed {
				want = http.StatusOK
			}
			if got, err := r.Get(target); got.Code != want {
				w.Errorf("GET %s at %s: status %d, error %v, want %d", target, r, got.Code, err, want)
			}
		}
		for _, r := range c {
			check(r, "/lookup?topic=jobs", true)
			check(r, "/readyz?for=lookups", true)
		}
		w.Partition(c[0])
		w.Partition(c[1])
		time.Sleep(5 * time.Second)
		for i, r := range c {
			check(r, "/lookup?topic=jobs", levels[i] == "local")
			check(r, "/readyz?for=lookups", levels[i] == "local")
			check(r, "/lookup?topic=jobs&consistency=local", true)
		}
	})
}
