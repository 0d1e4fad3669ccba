package clustertest

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// changeWait is how long an HTTP request waits for its change while commits are fast.
const changeWait = 3 * time.Second

func TestChangeIsAppliedWhenItReturns(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		r.Disk.Slow(5 * time.Millisecond)
		w.create(r, "topic")
		if n := w.status(r).Registry.Topics; n != 1 { // Unlike a lookup, the status waits for nothing.
			w.Errorf("%d topics", n)
		}
		w.checkTopics(r, "topic")
		w.checkError(r.Post(changePath("delete", "topic/none")), "CHANNEL_NOT_FOUND")
		w.delete(r, "topic")
		w.checkTopics(r)
	})
}

// A change that has timed out is withdrawn, so that it cannot undo a later one.
func TestChangeTimesOut(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		r.Disk.Slow(6 * time.Second)
		w.connect(r, 1) // The change has to wait for this write, and then for its own.
		time.Sleep(100 * time.Millisecond)
		start := time.Now()
		w.checkError(r.Post(changePath("create", "topic")), "NOT_COMMITTED")
		if waited := time.Since(start); waited < changeWait || waited > 11*time.Second {
			w.Errorf("waited %s, want between %s and 10s", waited, changeWait)
		}
		r.Disk.Repair()
		w.create(r, "later")
		w.awaitContents(r, "later[]")
	})
}

// A change succeeds even if the disk takes longer to write it than changeWait.
func TestChangeOnASlowDisk(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		r.Disk.Slow(changeWait + time.Second)
		w.Must(r.Post(changePath("create", "topic")))
		r.Disk.Repair()
	})
}

// Without a window, a change is acknowledged only after it has been applied.
func TestZeroRegisterWindow(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne("-register-window=0")
		r.Disk.Slow(2 * time.Millisecond)
		s := w.connect(r, 1)
		for i := range 30 {
			topic := fmt.Sprint("topic-", i)
			for _, command := range []string{"REGISTER " + topic + " channel", "UNREGISTER " + topic} {
				w.send(s, command)
				if w.status(r).Registry.Pending > 0 {
					w.Fatalf("%s: OK came before the commit", command)
				}
				w.checkListed(r, topic, 1, strings.HasPrefix(command, "REGISTER"))
			}
		}
	})
}

// With a window of N, N changes are acknowledged before any is committed. The next one waits.
func TestRegisterWindow(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne("-register-window=5")
		s, other := w.connect(r, 1), w.connect(r, 2)
		w.awaitApplied(r)
		r.Disk.Hang()
		for i := range 5 {
			w.send(s, fmt.Sprint("REGISTER topic-", i))
		}
		var responded atomic.Bool
		beyond := inBackground(func() error {
			defer responded.Store(true)
			return s.Command("REGISTER beyond")
		})
		time.Sleep(50 * time.Millisecond)
		if responded.Load() {
			w.Fatalf("a response beyond the window: %v", beyond())
		}
		w.send(other, "REGISTER other") // Each session has its own window.
		r.Disk.Repair()
		w.Must(beyond())
		w.checkListed(r, "beyond", 1, true)
		w.awaitApplied(r)
	})
}

// Without a window, a change that exceeds the commit timeout is reported as pending. Reads do not wait
// for it, because it was not acknowledged, but it is applied later.
func TestSlowChangeIsPending(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne("-register-window=0", "-commit-timeout=30ms")
		s := w.connect(r, 1)
		w.awaitApplied(r)
		r.Disk.Hang()
		for _, command := range []string{
			"REGISTER late-0", "REGISTER late-1", "REGISTER late-2", "UNREGISTER late-1",
		} {
			w.checkError(s.Command(command), "E_PENDING")
		}
		start := time.Now()
		w.checkListed(r, "late-0", 1, false)
		if waited := time.Since(start); waited >= readWait {
			w.Errorf("a lookup has waited %s for a change that was not acknowledged", waited)
		}
		r.Disk.Repair()
		w.awaitApplied(r)
		w.checkListed(r, "late-0", 1, true)
		w.checkListed(r, "late-1", 1, false)
		w.checkListed(r, "late-2", 1, true)
		w.Await("a change is acknowledged again", func() error { return s.Command("REGISTER again") })
	})
}

func TestHistoryHasRequesterAndTime(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1", w.requireToken("ci"))
		r.Token = "ci"
		w.form(cluster{r})
		start := time.Now().Truncate(time.Millisecond)
		w.create(r, "t")
		got := w.history(r, "topic=t")
		if len(got) != 1 || got[0].Address != w.Operator.Addr().String() || got[0].Caller != "ci" ||
			got[0].Replica != "r1" || got[0].Time.Before(start) || got[0].Time.After(time.Now()) {
			w.Errorf("the history is %+v", got)
		}
	})
}

// The status shows nsqds on different machines that have the same address.
func TestStatusHasConflicts(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		want := api.Conflict{Producer: "nsqd:4150"}
		for _, hostname := range []string{"m1", "m2"} {
			conn := w.dial(w.AddMachine(hostname), r.TCPAddress())
			const info = `{"broadcast_address":"nsqd","hostname":%q,"tcp_port":4150,"http_port":4151,"version":"1.3.0"}`
			w.Must(conn.Send(nsqdconn.Handshake(fmt.Sprintf(info, hostname)) + "PING\n"))
			time.Sleep(time.Millisecond)
			want.Claims = append(want.Claims,
				api.Claim{Hostname: hostname, RemoteAddress: conn.LocalAddr().String(), Replica: "r1"})
		}
		w.awaitApplied(r)
		if got := w.status(r).Registry.Conflicts; !reflect.DeepEqual(got, []api.Conflict{want}) {
			w.Errorf("conflicts %+v, want %+v", got, want)
		}
	})
}

func TestLimitRejectionsAreCounted(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne("-max-topics=3", "-max-registrations-per-nsqd=2")
		s := w.connect(r, 1, "REGISTER a one")
		w.checkError(s.Command("REGISTER b"), "E_LIMIT")
		w.send(s, "REGISTER a one") // It already has this registration.
		w.create(r, "c", "d")
		w.checkError(r.Post(changePath("create", "e")), "LIMIT_REACHED")

		var counted []string
		for line := range strings.Lines(w.metrics(r)) {
			labels, ok := strings.CutPrefix(strings.TrimSpace(line), "raftlookupd_limit_rejections_total")
			if ok && !strings.HasSuffix(labels, " 0") {
				counted = append(counted, labels)
			}
		}
		want := []string{
			`{limit="max-registrations-per-nsqd",listener="tcp"} 1`,
			`{limit="max-topics",listener="http"} 1`,
		}
		if !reflect.DeepEqual(counted, want) {
			w.Errorf("counted %q, want %q", counted, want)
		}
	})
}

// createConcurrently sends n requests to the replicas in turn, and returns how many were within the limits.
func (w *world) createConcurrently(c cluster, prefix string, n int) int {
	var accepted atomic.Int64
	var requests sync.WaitGroup
	for i := range n {
		requests.Go(func() {
			switch err := c[i%len(c)].Post(changePath("create", fmt.Sprint(prefix, i))); {
			case err == nil:
				accepted.Add(1)
			case !hasCode(err, api.ErrLimit):
				w.Errorf("%v", err)
			}
		})
	}
	requests.Wait()
	return int(accepted.Load())
}

func TestLimitsHoldAcrossReplicas(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, "-max-topics=100", "-max-channels-per-topic=10")
		if topics := w.createConcurrently(c, "t", 450); topics != 100 {
			w.Fatalf("%d topics were created under a limit of 100", topics)
		}
		// The deletion frees every slot at once, including those that the leader had granted.
		for _, r := range c {
			w.delete(r, "*")
		}
		accepted := w.createConcurrently(c, "shared/c", 90)
		if exist := w.registry(c.AwaitLeader()).Counts().Channels; accepted != 10 || exist != 10 {
			w.Errorf("%d channels were accepted and %d exist under a limit of 10", accepted, exist)
		}
	})
}

// REGISTER is acknowledged before it commits, so one nsqd can outrun the applied state by itself.
func TestLimitsHoldForPipelinedRegistrations(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne("-max-topics=20")
		s := w.connect(r, 1)
		r.Disk.Hang()
		accepted := 0
		for i := range 200 {
			if err := s.Command(fmt.Sprint("REGISTER t", i)); err != nil {
				w.checkError(err, "E_LIMIT")
				continue
			}
			accepted++
		}
		r.Disk.Repair()
		if exist := w.registry(r).Counts().Topics; accepted != 20 || exist != 20 {
			w.Errorf("%d topics were accepted and %d exist under a limit of 20", accepted, exist)
		}
	})
}

// A starting nsqd creates topics without their channels until it has registered everything.
func TestFirstRegistrationDoesNotWaitForTheDisk(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flags []string
		waits bool
	}{
		"by default":          {},
		"with a given window": {flags: []string{"-register-window=256"}, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.startOne(c.flags...)
				s := w.connect(r, 1)
				w.awaitApplied(r)
				r.Disk.Hang()
				var slowest time.Duration
				for i := range 600 {
					began := time.Now()
					w.send(s, fmt.Sprint("REGISTER topic-", i))
					slowest = max(slowest, time.Since(began))
				}
				if waited := slowest > 25*time.Millisecond; waited != c.waits {
					w.Errorf("the slowest command took %s", slowest)
				}
				r.Disk.Repair()
			})
		})
	}
}
