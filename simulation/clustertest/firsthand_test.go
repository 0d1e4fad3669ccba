package clustertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// The tests in this file cover the recommended deployment when replication is in trouble.

// connectToAll is like connect, with a settled session at every replica.
func (w *world) connectToAll(c cluster, n int, commands ...string) (sessions []*simulation.Session) {
	for _, r := range c {
		sessions = append(sessions, w.connect(r, n, append(commands, "PING")...))
	}
	return sessions
}

// keepListed checks for the given time whether the replicas list the n-th nsqd.
func (w *world) keepListed(c cluster, d time.Duration, topic string, n int, want bool) {
	for began := time.Now(); time.Since(began) < d; time.Sleep(50 * time.Millisecond) {
		for _, r := range c {
			w.checkListed(r, topic, n, want)
		}
	}
}

// checkQuick checks that f takes no noticeable time.
func (w *world) checkQuick(what string, f func()) {
	began := time.Now()
	if f(); time.Since(began) > 400*time.Millisecond {
		w.Errorf("%s took %s", what, time.Since(began))
	}
}

// nsqd talks to its lookupds from one loop, and publishers wait for /channels, so a replica that cannot
// catch up must not delay either.
func TestTroubledReplicaDelaysNobody(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		r := follower(c)
		w.create(r, "orders/billing")
		r.Kill()
		w.Partition(r)
		w.Must(r.Start())
		s := w.connect(r, 1)
		w.checkQuick("registering 600 channels", func() {
			for i := range 600 {
				w.send(s, fmt.Sprint("REGISTER orders c", i))
			}
		})
		time.Sleep(3 * time.Second)
		w.checkQuick("ten requests for channels", func() {
			for range 10 {
				response, err := r.Get("/channels?topic=orders")
				w.Must(err)
				if !containsAll(string(response.Body), "billing", "c599") {
					w.Fatalf("/channels responds with %s", response.Body)
				}
			}
		})
		if r.Ready() == nil {
			w.Errorf("the replica is ready although it has not caught up")
		}
	})
}

// A deletion that a partitioned replica rejects applies to its own lookups, and does not commit later.
func TestRejectedDeletionSparesTheNextTopic(t *testing.T) {
	for name, delay := range map[string]time.Duration{"withdrawn": 0, "rejected at once": 5 * time.Second} {
		t.Run(name, func(t *testing.T) { simulate(t, func(w *world) { w.deleteAcrossPartition(delay) }) })
	}
}

// deleteAcrossPartition deletes a topic as nsqadmin does, some time after a partition has begun, and uses
// the topic again.
func (w *world) deleteAcrossPartition(delay time.Duration) {
	c := w.startCluster(3)
	sessions := w.connectToAll(c, 1, "REGISTER orders old")
	w.agree(c)
	far := follower(c)
	w.Partition(far)
	time.Sleep(delay)
	w.delete(c.Without(far)[0], "orders")
	w.checkError(far.Post("/topic/delete?topic=orders"), api.ErrLocalOnly.Error())
	w.checkTopics(far)
	for _, s := range sessions {
		w.send(s, "UNREGISTER orders", "REGISTER orders new")
	}
	w.Heal()
	w.keepListed(c, 10*time.Second, "orders", 1, true)
	far.Kill()
	w.keepListed(c.Running(), 5*time.Second, "orders", 1, true)
	response, err := c.Running()[0].Get("/channels?topic=orders")
	if err != nil || strings.Contains(string(response.Body), "old") {
		w.Errorf("/channels responds with %s, error %v", response.Body, err)
	}
}

// A topic that is deleted at the lookupds but not at its nsqd stays deleted, as it does with nsqlookupd.
func TestPartitionDoesNotReviveDeletedTopic(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		w.connectToAll(c, 1, "REGISTER orders billing")
		w.agree(c)
		w.delete(c[0], "orders")
		w.agree(c)
		far := follower(c)
		w.Partition(far)
		time.Sleep(5 * time.Second)
		w.checkTopics(far)
		w.Heal()
		time.Sleep(5 * time.Second)
		for _, r := range c {
			w.checkTopics(r)
		}
	})
}

func TestStoppedNsqdsDoNotReturnAfterPartition(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		far := follower(c)
		w.Partition(far)
		for n := range 8 { // Some stop before the replica notices the partition, and some after.
			sessions := w.connectToAll(c, n, "REGISTER orders")
			time.Sleep(500 * time.Millisecond)
			for _, s := range sessions {
				disconnect(s)
			}
		}
		time.Sleep(time.Second)
		w.Heal()
		for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(20 * time.Millisecond) {
			for _, r := range c {
				if listed, err := r.Lookup("orders"); err != nil || len(listed) > 0 {
					w.Fatalf("%s lists %v, error %v", r, listed, err)
				}
			}
		}
	})
}

// A firewall or a very slow link lets the leader's heartbeats through to a replica, but none of that replica's
// connections to the others. Its session of a stopped nsqd must not keep that nsqd listed.
func TestReplicaThatCannotSendKeepsNoNsqdListed(t *testing.T) {
	for name, link := range map[string]simnet.Link{
		"firewall":  {RefusedPorts: []uint16{4162}},
		"slow link": {Delay: 620 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.startCluster(3)
				sessions := w.connectToAll(c, 1, "REGISTER orders")
				w.agree(c)
				mute := follower(c)
				for _, other := range c.Without(mute) {
					w.Net.SetOneWay(mute.Machine, other.Machine, link)
				}
				if link.Delay == 0 {
					w.resetConnections(mute)
				}
				time.Sleep(15 * time.Second)
				for _, s := range sessions {
					disconnect(s)
				}
				time.Sleep(time.Second)
				w.keepListed(c, time.Second, "orders", 1, false)
			})
		})
	}
}

// With a long -raft-timeout, the leader's routine probes wait so long for a dead machine that the reports of the
// other replicas become outdated. That is no reason to declare those lost.
func TestReplicaWithAnOutdatedReportIsNotLost(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, "-raft-timeout=10s")
		w.connectToAll(c, 1, "REGISTER orders")
		dead := follower(c)
		dead.PowerCut()
		time.Sleep(5 * time.Minute)
		for _, r := range c.Without(dead) {
			w.checkNeverLogged(c, `grace period" name=`+r.Name())
		}
	})
}

func TestOnlyReplicaToReturnServesItsDisk(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, "-replica-grace=10s", "-isolation-timeout=5s")
		w.connectToAll(c, 1, "REGISTER orders billing")
		time.Sleep(learningTime)
		// A simulated leader logs the end of its own session as its power fails, so only its memory tells it
		// that its view is complete.
		returning := c.AwaitLeader()
		c = append(simulation.Cluster{returning}, c.Without(returning)...)
		for _, r := range c {
			r.PowerCut()
		}
		w.Must(c[0].Start())
		w.connect(c[0], 2, "REGISTER orders")
		time.Sleep(2500 * time.Millisecond)
		w.keepListed(c[:1], 5*time.Second, "orders", 1, true)
		time.Sleep(6 * time.Second)
		w.checkListed(c[0], "orders", 1, false)
		w.checkListed(c[0], "orders", 2, true)
		w.Must(c[1].Start())
		w.keepListed(c[:1], 20*time.Second, "orders", 1, false)
		w.awaitListed(c, "orders", 2, true)
	})
}

// Without a quorum, tombstones end and stopped nsqds are unlisted on time. Restarted replicas do not bring
// either back.
func TestExpiryWithoutQuorum(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, "-tombstone-lifetime=10s")
		w.connectToAll(c, 1, "REGISTER orders")
		stopping := w.connectToAll(c, 2, "REGISTER orders")
		w.agree(c)
		w.tombstone(c[0], "orders", 1)
		c[1].Kill()
		c[2].Kill()
		time.Sleep(3 * time.Second)
		disconnect(stopping[0])
		w.checkListed(c[0], "orders", 2, false)
		w.keepListed(c[:1], 6*time.Second, "orders", 1, false)
		time.Sleep(2 * time.Second)
		w.Must(c[1].Start())
		w.Must(c[2].Start())
		for range 50 {
			w.keepListed(c[:1], 50*time.Millisecond, "orders", 1, true)
			w.keepListed(c[:1], 50*time.Millisecond, "orders", 2, false)
		}
		w.keepListed(c, time.Second, "orders", 1, true)
		w.keepListed(c, time.Second, "orders", 2, false)
	})
}

func TestSlowSyncsHideNoRegistration(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		sessions := w.connectToAll(c, 1)
		for _, r := range c {
			r.Disk.Slow(60 * time.Millisecond)
			busy := w.connect(r, 2) // Other commits go on, so the cluster evidently has a quorum.
			w.Go(func(ctx context.Context) {
				for await.Sleep(ctx, 20*time.Millisecond) {
					_ = busy.Command("REGISTER busy")
				}
			})
		}
		for i := range 30 {
			topic := fmt.Sprint("topic-", i)
			for _, s := range sessions {
				w.send(s, "REGISTER "+topic)
			}
			r := c[i%len(c)]
			w.checkListed(r, topic, 1, true)
			if topics, err := r.Topics(); err != nil || !slices.Contains(topics, topic) {
				w.Fatalf("%s has the topics %q without %s; error %v", r, topics, topic, err)
			}
		}
	})
}

// Without a quorum the limits still hold, but ephemeral names that have come and gone do not use them up.
func TestLimitsWithoutQuorum(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, "-max-channels-per-topic=3")
		s := w.connect(c[0], 1)
		w.Partition(c[0])
		time.Sleep(4 * time.Second)
		for i := range 10 {
			name := fmt.Sprintf("orders c%d#ephemeral", i)
			w.send(s, "REGISTER "+name, "UNREGISTER "+name)
		}
		w.send(s, "REGISTER orders a", "REGISTER orders b", "REGISTER orders c")
		w.checkError(s.Command("REGISTER orders d"), "max-channels-per-topic")
	})
}

// A long poll on the view must not fall back to the registry, which lists a stopped nsqd until the overlay ends.
func TestLongPollDoesNotBypassTheView(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		sessions := w.connectToAll(c, 1, "REGISTER orders")
		w.agree(c)
		c[1].PowerCut()
		c[2].PowerCut()
		time.Sleep(4 * time.Second)
		disconnect(sessions[0])
		w.connect(c[0], 2, "REGISTER orders")
		w.Must(c[1].Start())
		for began, index := time.Now(), uint64(1); time.Since(began) < 15*time.Second; {
			response, err := c[0].Get(fmt.Sprint("/lookup?topic=orders&wait=2s&index=", index))
			w.Must(err)
			if listed, _ := response.Producers(); !slices.Equal(listed, []string{"nsqd-2"}) {
				w.Fatalf("the long poll lists %q, want only nsqd-2", listed)
			}
			index = response.Index()
		}
	})
}

// A write that commits after it was applied to the view is not reported as discarded.
func TestSlowWriteIsNotDiscarded(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		r := follower(c)
		r.Disk.Slow(3500 * time.Millisecond)
		w.Must(r.Post("/topic/create?topic=orders"))
		r.Disk.Slow(0)
		w.awaitLine(r, "commits again")
		if countLines(r, "discarded HTTP writes") > 0 {
			w.Errorf("the replica advises repeating a write that has succeeded")
		}
	})
}

// A write that is waiting when commits resume must not overtake what the sessions have held back for its nsqd.
func TestWriteFollowsTheRegistrationOfItsNsqd(t *testing.T) {
	for name, tc := range map[string]struct{ write, listing string }{
		"drain":      {"/producer/drain?node=nsqd-1:4151", "/publishers"},
		"tombstone":  {"/topic/tombstone?topic=orders&node=nsqd-1:4151", "/lookup?topic=orders"},
		"all topics": {"/topic/tombstone?topic=*&node=nsqd-1:4151", "/lookup?topic=orders"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.startCluster(3)
				leader := c.AwaitLeader()
				for _, r := range c.Without(leader) {
					r.Disk.Fail(syscall.ENOSPC)
					time.AfterFunc(4*time.Second, r.Disk.Repair)
				}
				w.connect(leader, 2)
				time.Sleep(3 * time.Second)
				w.connect(leader, 1, "REGISTER orders")
				w.Must(leader.Post(tc.write))
				time.Sleep(5 * time.Second)
				for _, r := range c {
					response, err := r.Get(tc.listing)
					w.Must(err)
					if strings.Contains(string(response.Body), "nsqd-1") {
						w.Errorf("%s at %s: %s", tc.listing, r, response.Body)
					}
				}
			})
		})
	}
}

// A replica without nsqds of its own knows nothing first-hand. It must not claim that the others have stopped.
func TestCutOffReaderNeverListsNothing(t *testing.T) {
	// Each pair says whether the reader lists the nsqd and is ready, after another 25 s.
	for name, test := range map[string]struct {
		flags []string
		want  [][2]bool
	}{
		"by default": {nil, [][2]bool{{true, false}, {true, false}, {true, false}}},
		"overlay":    {[]string{overlayFlag}, [][2]bool{{true, true}, {true, false}, {false, false}}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.startCluster(3)
				reader := w.AddReplica("reader", append(test.flags, "-reader", "-join=r1")...)
				w.Must(reader.Start())
				w.awaitReady(reader)
				w.StartNsqd(w.AddMachine("nsqd"), c.TCPAddresses()...).Create("orders", "")
				time.Sleep(time.Second)
				observe := func(d time.Duration) (listed, ready bool) {
					for began := time.Now(); time.Since(began) < d; time.Sleep(250 * time.Millisecond) {
						nsqds, err := reader.Lookup("orders")
						if err == nil && len(nsqds) == 0 {
							w.Fatalf("the reader lists no nsqd")
						}
						listed = err == nil
					}
					_, err := reader.Get("/readyz?for=lookups")
					if ready = err == nil; ready != (reader.Ready() == nil) {
						w.Errorf("the two kinds of readiness differ; for lookups: %v", err)
					}
					return listed, ready
				}
				for _, r := range c {
					w.Net.SetLink(r.Machine, reader.Machine, simnet.Link{Down: true})
				}
				for i, want := range test.want {
					if listed, ready := observe(25 * time.Second); [2]bool{listed, ready} != want {
						w.Errorf("after %d s: listed %v, ready %v; want %v", 25*(i+1), listed, ready, want)
					}
				}
				w.Net.Heal()
				if listed, ready := observe(40 * time.Second); !listed || !ready {
					w.Errorf("after the partition: listed %v, ready %v", listed, ready)
				}
			})
		})
	}
}
