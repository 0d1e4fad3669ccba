package simulation_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// A replica with a full disk could not record that it has left, so it stays a member.
func TestLeaveIsRejectedOnAFullDisk(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		full := c.Without(leader)[0]
		full.Disk.Fail(syscall.ENOSPC)
		w.Must(leader.Post("/topic/create?topic=orders"))
		w.Await("the disk is known to be full", func() error {
			if full.Ready() == nil {
				return errors.New("the replica is ready")
			}
			return nil
		})
		err := full.Post("/cluster/leave")
		if rejection, ok := errors.AsType[*api.Error](err); !ok || rejection.Message != api.ErrDiskFull.Message {
			w.Errorf("got %v, want DISK_FULL", err)
		}
		full.Disk.Repair()
		w.Await("the cluster recovers", c.Healthy)
	})
}

// A replica without a log does not know the cluster's format, so it must not ask for an upgrade.
func TestDrainWithoutAClusterIsUnavailable(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		r := w.AddReplica("r1", "-join=r2")
		w.Must(r.Start())
		err := r.Post("/producer/drain?node=n1:4151")
		if rejection, ok := errors.AsType[*api.Error](err); !ok || rejection.Message != api.ErrNoLeader.Message {
			w.Errorf("got %v, want NO_LEADER", err)
		}
	})
}

// A replica must not advertise the address that its name had before it moved.
func TestMoveDuringADNSOutage(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		time.Sleep(10 * time.Second) // The replicas save each other's addresses.
		moved := c[0]
		w.Must(moved.Stop())
		moved.Move()
		moved.Machine.SetDNS(simnet.DNSFailing)
		w.Must(moved.Start())
		w.Await("the cluster recovers", c.Healthy)
		if got, want := statusOf(w, moved).Addresses.Gossip, moved.Machine.Addr().String()+":4163"; got != want {
			w.Errorf("the replica advertises %s, want %s", got, want)
		}
	})
}

// A voter that has gone silent no longer counts toward the fault tolerance, even before it is reported as down.
func TestToleranceDropsAsSoonAsAProbeFails(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		_, err := leader.Get("/readyz?tolerate=1")
		w.Must(err)
		c.Without(leader)[0].PowerCut()
		if _, err := leader.Get("/readyz?tolerate=1"); err == nil {
			w.Errorf("the leader signals that a second voter may go")
		}
	})
}

// clusterTLSFlags returns the flags that enable TLS between replicas, and nowhere else.
func clusterTLSFlags(w *simulation.World, mode api.TLSMode) []string {
	return clusterTLSFlagsFor(mode, certstest.New(w.T, "ca").Replica(w.T))
}

func clusterTLSFlagsFor(mode api.TLSMode, files certs.Files) []string {
	return []string{
		"-cluster-tls=" + string(mode),
		"-cluster-tls-name=" + certstest.Cluster,
		"-cluster-tls-ca=" + files.CA,
		"-cluster-tls-cert=" + files.Cert,
		"-cluster-tls-key=" + files.Key,
	}
}

// A new replica fetches the keys from the other machines behind a name, although the name's first
// address is its own.
func TestKeysAreFetchedFromEveryAddressOfAName(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"flag", "command"} {
		simulation.Run(t, 1, func(w *simulation.World) {
			flags := clusterTLSFlags(w, api.TLSRequire)
			c := w.StartCluster(1, flags...)
			time.Sleep(2 * time.Second) // The leader encrypts gossip.
			added := w.AddReplica("r2", append(flags, "-bootstrap-expect=0", "-reader")...)
			w.Net.SetName("replicas", added.Machine.Addr().String(), c[0].Machine.Addr().String())
			if how == "flag" {
				w.Must(added.Start("-join=replicas"))
			} else {
				w.Must(added.Start())
				w.Must(added.Post("/cluster/join?address=replicas"))
			}
			w.Await("the new replica joins", added.Ready)
		})
	}
}

// Two replicas that were both recovered report the split brain, although both have new addresses.
func TestSplitBrainIsReportedAfterBothSidesMove(t *testing.T) {
	t.Parallel()
	for _, encrypted := range []bool{false, true} {
		simulation.Run(t, 1, func(w *simulation.World) {
			var flags []string
			if encrypted {
				flags = clusterTLSFlags(w, api.TLSRequire)
			}
			c := w.StartCluster(2, flags...)
			for _, r := range c {
				w.Must(r.Stop())
				_, err := r.Recover(true)
				w.Must(err)
				r.Move()
			}
			for _, r := range c {
				w.Must(r.Start())
			}
			for _, r := range c {
				w.Await(r.Name()+" reports the split brain", func() error {
					found := statusOf(w, r).Findings
					if !slices.ContainsFunc(found, func(f api.Finding) bool { return f.Kind == diag.SplitBrain }) {
						return fmt.Errorf("the findings are %v", found)
					}
					return nil
				})
			}
		})
	}
}

// With TLS but unencrypted gossip, a removed replica that has missed a key rotation fetches the new
// keys, although every member has moved.
func TestKeysAreFetchedAfterAllMembersMove(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3, clusterTLSFlags(w, api.TLSPrefer)...)
		leader := c.AwaitLeader()
		removed := c.Without(leader)[0]
		time.Sleep(2 * time.Second) // Every replica receives the keys.
		removed.Kill()
		w.Await("the replica is removed", func() error { return leader.Post("/cluster/remove?name=" + removed.Name()) })
		w.Must(leader.Post("/cluster/keyring?action=rotate"))
		time.Sleep(5 * time.Second)
		for _, r := range c.Without(removed) {
			w.Must(r.Stop())
			r.Move()
			w.Must(r.Start())
		}
		w.Must(removed.Start())
		w.Await("the replica rejoins", c.Healthy)
	})
}

// A founder loses power after it has joined but before it has received the keys. If it is removed
// meanwhile, it is locked out and says what to do. Otherwise it rejoins.
func TestFounderLosesPowerBeforeItHasTheKeys(t *testing.T) {
	t.Parallel()
	for _, remove := range []bool{false, true} {
		simulation.Run(t, 1, func(w *simulation.World) {
			w.Net.SetNormal(simnet.Link{Delay: 5 * time.Millisecond})
			c := w.AddCluster("r", 3)
			for _, r := range c {
				w.Must(r.Start())
			}
			founder := awaitInvitedFounder(w, c)
			founder.PowerCut()
			if _, err := os.Stat(filepath.Join(founder.DataPath(), "keys.json")); err == nil {
				w.Fatalf("%s already has the keys", founder)
			}
			leader := c.Without(founder).AwaitLeader()
			if remove {
				w.Await("the founder is removed", func() error {
					return leader.Post("/cluster/remove?name=" + founder.Name())
				})
				time.Sleep(2 * time.Second) // The others begin to require the keys.
				w.Must(founder.Start())
				w.Await("the founder says what to do", func() error {
					found := statusOf(w, founder).Findings
					if !slices.ContainsFunc(found, func(f api.Finding) bool {
						return strings.Contains(f.What, "move the files out of its data path")
					}) {
						return fmt.Errorf("the findings are %v", found)
					}
					return nil
				})
				w.Must(founder.Stop())
				founder.Wipe()
			}
			w.Must(founder.Start())
			w.Await("the founder rejoins", c.Healthy)
		})
	}
}

// awaitInvitedFounder returns the first founder that has joined the cluster but has no log yet.
func awaitInvitedFounder(w *simulation.World, c simulation.Cluster) *simulation.Replica {
	for ; w.Elapsed() < simulation.Patience; time.Sleep(time.Millisecond) {
		for _, r := range c {
			if state, _ := r.Inspect(); state.Cluster != "" && state.LastIndex == 0 {
				return r
			}
		}
	}
	w.Fatalf("no founder was invited")
	return nil
}

// A replica that cannot record that it was told to join another cluster keeps serving its own.
func TestReplicaKeepsServingAfterAFailedJoin(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		other := w.StartCluster(1)[0]
		alone := w.AddCluster("s", 1)[0]
		w.Must(alone.Start())
		w.Await("the replica is ready", alone.Ready)
		time.Sleep(5 * time.Second)
		alone.Disk.Fail(syscall.ENOSPC)
		if alone.Post("/cluster/join?address="+other.GossipAddress()) == nil {
			w.Errorf("the join succeeded on a full disk")
		}
		alone.Disk.Repair()
		w.Await("the replica accepts changes", func() error { return alone.Post("/topic/create?topic=orders") })
	})
}

// A founder whose votes file is corrupt has not voted yet, so it can still bootstrap.
func TestFounderWithCorruptVotes(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.AddCluster("r", 2)
		for _, r := range c {
			w.Must(r.Start())
			r.Kill()
			w.Must(os.WriteFile(filepath.Join(r.DataPath(), "votes"), []byte("corrupt"), 0o600))
		}
		for _, r := range c {
			w.Must(r.Start())
		}
		w.Await("the cluster forms", c.Healthy)
	})
}

// When both of two voters leave at the same time, exactly one succeeds.
func TestTwoVotersLeaveTogether(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(2)
		leader := c.AwaitLeader()
		other := c.Without(leader)[0]
		w.Net.SetLink(leader.Machine, other.Machine, simnet.Link{Delay: 20 * time.Millisecond})
		results := make(chan error, 2)
		for i, r := range []*simulation.Replica{leader, other} {
			w.Go(func(context.Context) {
				time.Sleep(time.Duration(i) * 150 * time.Millisecond)
				results <- r.Post("/cluster/leave")
			})
		}
		if first, second := <-results, <-results; (first == nil) == (second == nil) {
			w.Errorf("got the results %v and %v, want exactly one replica to leave", first, second)
		}
	})
}

// Storing a vote takes longer than a request may, so the candidate must ask again.
func TestElectionWhenVotesOutlastTheRequestTimeout(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		old := c.AwaitLeader()
		for _, r := range c {
			r.Disk.Slow(1200 * time.Millisecond)
		}
		old.PowerCut()
		w.AwaitWithin(time.Minute, "a new leader commits", func() error {
			return c.Without(old)[0].Post("/topic/create?topic=orders")
		})
	})
}

// A replica that has received its own removal has not left until that is committed.
func TestLeaveWaitsForItsCommit(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		followers := c.Without(c.AwaitLeader())
		leaving, slow := followers[0], followers[1]
		time.Sleep(5 * time.Second)
		slow.Disk.Hang()
		if err := leaving.Post("/cluster/leave"); err == nil {
			w.Errorf("%s has left, although %s could not store the change", leaving, slow)
		}
		slow.Disk.Repair()
	})
}

// What an nsqd registers while its cluster forms expires like anything else. In log format 0, its channel would
// count as one that an operator has created.
func TestNamesRegisteredDuringFormationExpire(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.AddCluster("r", 3, "-replica-grace=10s", "-isolation-timeout=5s")
		c[0].Start()
		time.Sleep(time.Second)
		nsqd := w.StartNsqd(w.AddMachine("nsqd"), c[0].TCPAddress())
		nsqd.Create("replies#ephemeral", "worker#ephemeral")
		for _, r := range c {
			r.Disk.Slow(20 * time.Millisecond)
		}
		c[1].Start()
		c[2].Start()
		w.Await("the nsqd is listed", func() error {
			if nsqds, err := c[0].Lookup("replies#ephemeral"); len(nsqds) == 0 {
				return fmt.Errorf("not yet: %w", err)
			}
			return nil
		})
		nsqd.Stop()
		time.Sleep(15 * time.Second)
		if topics, err := c[0].Topics(); err != nil || len(topics) > 0 {
			w.Fatalf("the topics are %q: %v", topics, err)
		}
	})
}

// A stalled leader looks for a successor among the voters that the others still count, although its own log
// has removed one of them.
func TestStalledLeaderYieldsDespiteAnUncommittedRemoval(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		leader := c.AwaitLeader()
		followers := c.Without(leader)
		time.Sleep(5 * time.Second)
		for _, r := range followers {
			w.Net.SetLink(leader.Machine, r.Machine, simnet.Link{MTU: 1280})
		}
		w.Go(func(context.Context) { _ = followers[0].Post("/cluster/leave") })
		// These entries are too large for the links, and hold up the removal.
		for i := range 40 {
			w.Go(func(context.Context) { _ = leader.Post(fmt.Sprintf("/topic/create?topic=%060d", i)) })
		}
		time.Sleep(12 * time.Second)
		if err := followers[1].Post("/topic/create?topic=orders"); err != nil {
			w.Errorf("writes have not resumed: %v", err)
		}
	})
}

// A replica catches up from a snapshot in which a deleted topic is back, because its nsqd has registered it at a
// restarted replica. A channel that was deleted after that must not come back with the topic.
func TestSnapshotBringsBackATopicWithoutItsDeletedChannel(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.AddCluster("r", 3)
		for _, r := range c {
			r.Instruments.TrailingLogs = 2
			w.Must(r.Start())
		}
		w.Await("the cluster is healthy", c.Healthy)
		leader := c.AwaitLeader()
		cutOff, restarted := c.Without(leader)[0], c.Without(leader)[1]
		n := w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...)
		n.Create("orders", "billing")
		n.Create("orders", "retired")
		time.Sleep(time.Second)
		w.Must(leader.Post("/topic/delete?topic=orders"))
		w.Must(restarted.Stop())
		w.Must(restarted.Start())
		w.Await("the cluster is healthy", c.Healthy)
		w.Partition(cutOff)
		w.AwaitWithin(time.Minute, "the nsqd reconnects", lists(c.Without(cutOff), "orders", "n1"))
		time.Sleep(time.Second)
		w.Must(leader.Post("/channel/delete?topic=orders&channel=retired"))
		for i := range 10 {
			w.Must(leader.Post(fmt.Sprint("/topic/create?topic=filler-", i)))
			time.Sleep(time.Second)
		}
		w.Heal()
		w.Await("the cluster is healthy", c.Healthy)
		time.Sleep(5 * time.Second)
		for _, r := range c {
			var found struct{ Channels []string }
			w.Must(r.GetJSON("/lookup?topic=orders", &found))
			if !slices.Equal(found.Channels, []string{"billing"}) {
				w.Errorf("%s lists the channels %v, want only billing", r, found.Channels)
			}
		}
	})
}
