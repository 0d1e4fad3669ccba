package simulation_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// startWithPausedFollower starts a cluster that has the topic orders, and pauses one of its followers.
func startWithPausedFollower(w *simulation.World) (c simulation.Cluster, leader, paused *simulation.Replica) {
	c = w.StartCluster(3)
	leader = c.AwaitLeader()
	paused = c.Without(leader)[0]
	w.Must(leader.Post("/topic/create?topic=orders"))
	w.Await("every replica has the topic", c.Agree)
	paused.Pause()
	return c, leader, paused
}

// nsqadmin's deletion waits in a paused replica's socket, while the topic is deleted and used again. If nsqadmin has
// been cut off from the replica meanwhile, the replica does not see that it has closed the connection.
func TestDeletionThatWaitedInAPausedReplica(t *testing.T) {
	t.Parallel()
	for _, isCutOff := range []bool{false, true} {
		simulation.Run(t, 1, func(w *simulation.World) {
			c, leader, paused := startWithPausedFollower(w)
			nsqadmin := w.AddMachine("nsqadmin")
			time.AfterFunc(time.Second, func() { w.Net.SetLink(nsqadmin, paused.Machine, simnet.Link{Down: isCutOff}) })
			ctx, cancel := context.WithTimeout(w.Context(), 5*time.Second)
			defer cancel()
			_, err := w.NewClient(nsqadmin, paused).Do(ctx, http.MethodPost, "/topic/delete?topic=orders", nil)
			if err == nil {
				w.Fatalf("the paused replica responded")
			}
			w.Must(leader.Post("/topic/delete?topic=orders"))
			w.Must(leader.Post("/topic/create?topic=orders"))
			paused.Resume()
			for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(100 * time.Millisecond) {
				for _, r := range c {
					if topics, err := r.Topics(); err == nil && !slices.Contains(topics, "orders") {
						w.Fatalf("cut off %t: the late deletion has hit the new topic on %v", isCutOff, r)
					}
				}
			}
		})
	}
}

// A deletion whose client is only out of reach for a while either takes effect or fails, and never does both.
func TestDeletionAfterAPauseWhoseClientStillWaits(t *testing.T) {
	t.Parallel()
	for _, outage := range []time.Duration{0, 100 * time.Millisecond, 3 * time.Second} {
		simulation.Run(t, 1, func(w *simulation.World) {
			_, leader, paused := startWithPausedFollower(w)
			time.AfterFunc(2*time.Second, func() {
				w.Net.SetLink(w.Operator, paused.Machine, simnet.Link{Down: outage > 0})
				paused.Resume()
				time.Sleep(outage)
				w.Net.SetLink(w.Operator, paused.Machine, simnet.Link{})
			})
			response, err := paused.Do(w.Context(), http.MethodPost, "/topic/delete?topic=orders", nil)
			succeeds := outage < time.Second
			if (err == nil) != succeeds || (succeeds && response.Code != http.StatusOK) {
				w.Errorf("after an outage of %s: status %d, error %v", outage, response.Code, err)
			}
			time.Sleep(10 * time.Second)
			if topics, err := leader.Topics(); err != nil || slices.Contains(topics, "orders") == succeeds {
				w.Errorf("after an outage of %s: topics %q, error %v", outage, topics, err)
			}
		})
	}
}

// A write is stuck on its way to the leader until its client has given up. It must not be delivered when the network
// heals: a deletion would hit a new topic, a creation would undo a deletion, and a tombstone would hide a live nsqd.
func TestWriteThatWaitedInASendBuffer(t *testing.T) {
	t.Parallel()
	for name, target := range map[string]string{
		"deletion":  "/topic/delete?topic=orders",
		"creation":  "/topic/create?topic=retired",
		"tombstone": "/topic/tombstone?topic=orders&node=nsqd:4151",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, 1, func(w *simulation.World) {
				c := w.StartCluster(3)
				leader := c.AwaitLeader()
				w.StartNsqd(w.AddMachine("nsqd"), leader.TCPAddress()).Create("orders", "")
				strandWrite(w, c, target)
				w.Must(leader.Post("/topic/create?topic=retired"))
				w.Must(leader.Post("/topic/delete?topic=retired"))
				w.Net.Heal()
				for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(100 * time.Millisecond) {
					if nsqds, err := leader.Lookup("orders"); len(nsqds) != 1 {
						w.Fatalf("the leader lists %q under orders: %v", nsqds, err)
					}
					if topics, err := leader.Topics(); err != nil || slices.Contains(topics, "retired") {
						w.Fatalf("the topics are %q: %v", topics, err)
					}
				}
			})
		})
	}
}

// strandWrite sends a write to a follower, between batches that an MTU black hole drops, and gives up on it. A slow
// commit first makes that follower wait longer for its batches than the client waits.
func strandWrite(w *simulation.World, c simulation.Cluster, target string) {
	leader := c.AwaitLeader()
	r := c.Without(leader)[0]
	for _, slow := range c.Without(leader) { // A slow leader would hand over.
		slow.Disk.Slow(time.Second)
	}
	w.Must(r.Post("/topic/create?topic=slow"))
	for _, slow := range c {
		slow.Disk.Repair()
	}
	w.Net.SetOneWay(r.Machine, leader.Machine, simnet.Link{MTU: 1400})
	ctx, cancel := context.WithTimeout(w.Context(), 4500*time.Millisecond)
	defer cancel()
	large := strings.Repeat(`{"action":"create","topic":"`+strings.Repeat("x", 64)+`"}`, 40)
	for _, delay := range []time.Duration{0, 200 * time.Millisecond} {
		w.Go(func(context.Context) {
			time.Sleep(delay)
			_, _ = r.Do(ctx, http.MethodPost, "/topics/apply", strings.NewReader(large))
		})
	}
	time.Sleep(100 * time.Millisecond)
	if got, _ := r.Do(ctx, http.MethodPost, target, nil); got.Code == http.StatusOK {
		w.Fatalf("the write has reached the leader")
	}
}

// A tombstone reaches the leader's log just as the followers fail, and commits after their return. Its lifetime
// began when it was requested.
func TestTombstoneThatCommitsLate(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3, "-tombstone-lifetime=20s")
		leader := c.AwaitLeader()
		followers := c.Without(leader)
		w.StartNsqd(w.AddMachine("nsqd"), c.TCPAddresses()...).Create("orders", "")
		listed := func() error {
			if nsqds, err := leader.Lookup("orders"); err != nil || len(nsqds) == 0 {
				return fmt.Errorf("%v lists %q: %w", leader, nsqds, err)
			}
			return nil
		}
		w.Await("the nsqd is listed", listed)
		time.Sleep(time.Second)
		for _, r := range followers {
			r.Kill()
		}
		if leader.Post("/topic/tombstone?topic=orders&node=nsqd:4151") == nil {
			w.Fatalf("a tombstone was committed without a quorum")
		}
		time.Sleep(25 * time.Second)
		followers[0].Start() // Only the old leader can win, because its log is longer.
		for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(100 * time.Millisecond) {
			w.Must(listed())
		}
	})
}

// A replica that starts on a bad disk keeps the topics of the nsqds that came and went, as an nsqlookupd would.
func TestNamesOutliveABadDisk(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		r := c.Without(c.AwaitLeader())[0]
		r.Kill()
		r.Disk.Fail(syscall.EIO)
		r.Start()
		time.Sleep(5 * time.Second)
		nsqd := w.StartNsqd(w.AddMachine("nsqd"), r.TCPAddress())
		nsqd.Create("orders", "billing")
		time.Sleep(time.Second)
		nsqd.Stop()
		r.Disk.Repair()
		w.Await("the cluster has the topic", func() error {
			if topics, err := c.Without(r)[0].Topics(); !slices.Contains(topics, "orders") {
				return fmt.Errorf("the topics are %q: %w", topics, err)
			}
			return nil
		})
	})
}

// An nsqd dials a paused replica again and again, and then stops. The replica reads those IDENTIFYs afterwards.
func TestAbandonedIdentifyIsNotListed(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		time.Sleep(5 * time.Second)
		paused := c.Without(c.AwaitLeader())[0]
		paused.Pause()
		nsqd := w.StartNsqd(w.AddMachine("nsqd"), c.TCPAddresses()...)
		time.Sleep(1500 * time.Millisecond)
		nsqd.Stop()
		paused.Resume()
		time.Sleep(5 * time.Second)
		for _, r := range c {
			nodes, err := r.Get("/nodes")
			if w.Must(err); strings.Contains(string(nodes.Body), "nsqd") {
				w.Errorf("%v lists the stopped nsqd: %s", r, nodes.Body)
			}
		}
	})
}

// A restore is interrupted while its deletions are on their way to the leader. They must not be delivered when
// the network heals, because the operator may have gone on through another replica.
func TestInterruptedRestoreDoesNotCommitLate(t *testing.T) {
	t.Parallel()
	for _, paused := range []bool{false, true} {
		t.Run(fmt.Sprint("paused=", paused), func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, 1, func(w *simulation.World) { interruptRestore(w, paused) })
		})
	}
}

func interruptRestore(w *simulation.World, paused bool) {
	const topics = 50 // Their deletions do not fit into one packet.
	c := w.StartCluster(3)
	leader := c.AwaitLeader()
	r := c.Without(leader)[0]
	backup, err := leader.Get("/cluster/snapshot")
	w.Must(err)
	for n := range topics {
		w.Must(leader.Post(fmt.Sprintf("/topic/create?topic=%064d", n)))
	}
	w.Net.SetOneWay(r.Machine, leader.Machine, simnet.Link{MTU: 1400})
	w.Go(func(context.Context) {
		time.Sleep(time.Second)
		w.Partition(r)
		if paused {
			time.Sleep(5 * time.Second) // The batch has failed, and waits in the journal.
			r.Pause()
		}
	})
	ctx, cancel := context.WithTimeout(w.Context(), 30*time.Second)
	defer cancel()
	got, _ := r.Do(ctx, http.MethodPost, "/cluster/restore", bytes.NewReader(backup.Body))
	if got.Code == http.StatusOK {
		w.Fatalf("the restore has succeeded")
	}
	w.Heal()
	if paused {
		r.Resume()
	}
	time.Sleep(10 * time.Second)
	w.Await("the replicas agree", c.Agree)
	if got, err := leader.Topics(); len(got) != topics {
		w.Errorf("%d of %d topics remain: %v", len(got), topics, err)
	}
}
