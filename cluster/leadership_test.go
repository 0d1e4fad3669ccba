package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/cluster/internal/leadership"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func TestReplicaThatCannotReachTheLeaderIsNotReady(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(2) // With two voters, the leader cannot be replaced.
		for i, r := range w.running() {
			cluster.MustChange(t, r, cluster.TopicChange(i))
		}
		w.checkSameState()
		other := w.follower()
		w.refuseDials(other, w.leader())
		eventually.True(t, eventually.Soon, "the leader is known to be closed", func() error {
			_, err := other.Access().Closed()
			if err == nil {
				return errors.New("it is not")
			}
			return nil
		})
		if ok, reason := other.Ready(); !ok {
			t.Errorf("it %s, although its own connection is open", reason)
		}
		forwarder := other.Forwarder()
		forwarder.Close()
		<-forwarder.Done()
		if ok, reason := other.Ready(); ok || !strings.Contains(reason, "cannot connect to the leader: ") {
			t.Errorf("ready %v: %q", ok, reason)
		}
	})
}

// The leader picks a better connected voter by asking each voter which replicas it can reach now.
func TestBetterConnectedVoter(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		w.checkSameState()
		leader, f := w.leader(), w.follower()
		third := w.others(leader, f)[0]
		term, ctx, voters := leader.Raft().CurrentTerm(), t.Context(),
			[]string{leader.ID(), f.ID(), third.ID()}
		says := func(want ...string) {
			t.Helper()
			slices.Sort(want)
			eventually.True(t, eventually.Soon, "whom the third reaches", func() error {
				a := leader.Coordinator().AskReach(ctx, []string{third.ID()},
					append(voters, "unknown"), 0)[third.ID()]
				slices.Sort(a.Reached)
				if !slices.Equal(a.Reached, want) || a.LastIndex != third.Raft().LastIndex() || a.LastIndex == 0 {
					return fmt.Errorf("it says %+v", a)
				}
				return nil
			})
		}
		const noContactCounts = -time.Hour // This makes the leader ask every voter.
		choose := func(want string) {
			t.Helper()
			eventually.True(t, eventually.Soon, "the choice", func() error {
				if got, _ := leader.Coordinator().BetterPlaced(ctx, term, noContactCounts); got != want {
					return fmt.Errorf("%q, want %q", got, want)
				}
				return nil
			})
		}
		says(leader.ID(), f.ID())
		choose("")
		w.cutLink(leader, f)
		says(leader.ID(), f.ID())
		choose(third.ID())
		// Forwarder dials if there is no connection, so it must come first.
		forwarder := third.Forwarder()
		w.refuseDials(third, leader) // It still responds to the leader.
		forwarder.Close()
		third.Client().Close() // This closes only its idle connections.
		says(f.ID())
		choose("")
	})
}

// A voter that responds to RPCs but not to heartbeats, as while it installs a snapshot, is not a reason to transfer
// leadership.
func TestBusyVoterDoesNotMoveLeadership(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		w.checkSameState()
		busy := w.follower()
		w.drop(func(m message) bool { return m.isTo(busy) && m.isAppend() })
		w.checkLeaderStays()
	})
}

// checkLeaderStays checks that the leader is still in office long after a voter has stopped responding.
func (w *world) checkLeaderStays() {
	w.T.Helper()
	if leader := w.leader(); !leadsDespiteSilentVoter(w.T, leader, leader.Raft().CurrentTerm()) {
		w.T.Error("leadership has moved")
	}
}

// leadsDespiteSilentVoter waits until a voter has been silent for a long time, and reports whether r still leads the
// same term.
func leadsDespiteSilentVoter(t testing.TB, r *cluster.Replica, term uint64) bool {
	t.Helper()
	silent := leadership.SilentTimeouts * r.Config().RaftTimeout
	eventually.True(t, eventually.Soon, "a voter is silent for long", func() error {
		if r.Raft().CurrentTerm() != term {
			return nil
		}
		for _, last := range r.Transport().LastContacts(term, r.Servers().OtherVoters()) {
			if time.Since(last) > 3*silent {
				return nil
			}
		}
		return errors.New("not yet")
	})
	if best, why := r.Coordinator().BetterPlaced(t.Context(), term, silent); best != "" {
		t.Errorf("%s would be better: %s", best, why)
	}
	return r.Term().Own && r.Raft().CurrentTerm() == term
}

// startStalledCluster starts a cluster whose leader sends heartbeats, but cannot replicate a pending entry.
func (w *world) startStalledCluster() (stalled *cluster.Replica) {
	w.T.Helper()
	w.startCluster(3)
	w.checkSameState()
	stalled = w.leader()
	w.drop(func(m message) bool { return m.isFrom(stalled) && m.replicates() })
	cluster.MustAppend(w.T, stalled.Journal(), fsm.CreateTopic("pending"), nil)
	return stalled
}

func TestLeaderThatCannotCommitStepsAside(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		stalled := w.startStalledCluster()
		cluster.AwaitApplied(t, stalled)
		if w.leader() == stalled {
			t.Error("the stalled replica still leads")
		}
		if found := fmt.Sprint(stalled.Status(t.Context()).Findings); !strings.Contains(found, "gave up leadership") {
			t.Errorf("the findings are %s", found)
		}
		w.checkSameState()
	})
}

// A leader that cannot commit can still transfer leadership. The transfer in hashicorp/raft would
// wait until the target has the pending entry.
func TestTransferFromALeaderThatCannotCommit(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		stalled := w.startStalledCluster()
		to := w.others(stalled)[0]
		eventually.True(t, eventually.Soon, "the entry is pending", func() error {
			if stalled.Term().Own && stalled.Raft().LastIndex() == stalled.Raft().CommitIndex() {
				return errors.New("it is not in the log yet")
			}
			return nil
		})
		if leader, err := stalled.Transfer(t.Context(), to.Name()); err != nil || leader != to.Name() {
			t.Fatalf("leader %q, error %v", leader, err)
		}
		if strings.Contains(w.log(), "entries do not commit") {
			t.Error("the transfer waited until the leader stepped aside by itself")
		}
	})
}

// A transfer to a follower that receives no entries fails, and the leader keeps committing. The
// transfer in hashicorp/raft would wait for the follower to catch up, and commit nothing meanwhile.
func TestTransferToAStarvedFollowerFails(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		leader, to := w.leader(), w.follower()
		id := to.ID()
		w.starve(to)
		cluster.MustChange(t, leader, fsm.CreateTopic("before")) // The starved follower misses this.
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 2*raftnet.Timeout)
			if err := leader.Coordinator().TransferTo(ctx, id); err == nil {
				t.Error("leadership was handed over")
			}
			cancel()
			cluster.MustChange(t, leader, fsm.CreateTopic("between"))
		}
		w.checkNoneFailed()
	})
}

// The transport retries a request to an unreachable follower until the follower is removed or the
// leader is closed.
func TestRetriesEndOnRemovalAndOnClose(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		leader, f := w.leader(), w.follower()
		w.cutOff(f)
		cluster.MustChange(t, leader, fsm.CreateTopic("topic"))
		if err := leader.Raft().RemoveServer(raft.ServerID(f.ID()), 0, eventually.Soon).Error(); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, eventually.Soon, "no call is held", func() error {
			if leader.Transport().Busy(f.ID()) {
				return errors.New("it still is")
			}
			return nil
		})
		w.cutOff(w.others(leader, f)[0])
		cluster.MustClose(t, leader)
	})
}

func TestDialIsCanceledWhenTheLeaderChanges(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		silent := cluster.Listen(t) // It accepts connections, and never responds.
		r, leader := w.follower(), w.leader()
		r.Peers().Update(leader.ID(), func(known *peers.Record) {
			known.Addresses, known.Hint = []string{silent.Addr().String()}, ""
		})
		over, done := make(chan struct{}), make(chan error, 1)
		go func() {
			done <- r.ConnectToLeader(&servers.Term{Leader: leader.ID(), Ended: over})
		}()
		dialled, err := silent.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = dialled.Close() }()
		close(over)
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("error %v, want that the dial was given up", err)
		}
	})
}

// A leader that stops can learn of its successor's term before it receives the vote request. It must
// stay until the successor leads, because the successor may need its vote.
func TestStoppingLeaderStaysForItsSuccessor(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		w.checkSameState()
		old := w.leader()
		term := old.Raft().CurrentTerm()
		w.drop(func(m message) bool {
			if m.isVoteRequest() {
				time.Sleep(old.Config().RaftTimeout / 3) // A heartbeat gets its response meanwhile.
			}
			return m.isVoteRequest() && !m.isTo(old)
		})
		cluster.MustClose(t, old) // The rest of a daemon's shutdown would give the successor more time.
		if !slices.ContainsFunc(w.others(old), func(r *cluster.Replica) bool { return r.Term().Led() == term+1 }) {
			t.Error("the leader has stopped, and nobody leads the next term")
		}
	})
}

// A voter that sees the leader exit before it receives a candidate's vote request must not split the vote.
func TestVoterDoesNotCampaignAgainstACandidate(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3)
		w.checkSameState()
		old := w.leader()
		voters := w.others(old)
		// Of two equal voters, the one with the lower ID would start the election.
		candidate := slices.MaxFunc(voters, func(a, b *cluster.Replica) int { return strings.Compare(a.ID(), b.ID()) })
		w.drop(func(m message) bool { return m.isVoteRequest() || (m.isAppend() && m.isTo(candidate)) })
		if err := candidate.Transport().Elect(); err != nil {
			t.Fatal(err)
		}
		old.Port().Close()
		time.Sleep(old.Config().RaftTimeout / 2)
		if strings.Contains(w.log(), "starting an election") {
			t.Error("a second voter has started an election")
		}
	})
}

// A leader steps down for a full disk while it sends a snapshot over a slow link, and cannot reach the
// third voter. The snapshot's recipient must be free to vote for that one.
func TestFormerLeaderDoesNotHoldUpAnElection(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.startCluster(3, keepDeadVoters)
		leader, behind := w.leader(), w.follower()
		third := w.others(leader, behind)[0]
		w.stop(behind)
		for i := range 20 { // The snapshot will need 30 s.
			_, err := leader.OpenSession(cluster.LargeNsqd(i), func() {})
			w.Must(err)
			cluster.MustChange(t, leader, cluster.TopicChange(i))
		}
		cluster.Compact(t, leader)
		w.Net.SetLink(w.daemon(leader).Machine, w.daemon(behind).Machine, simnet.Link{Bandwidth: 40 << 10})
		behind = w.startAgain(behind)
		w.Await("the snapshot is under way", func() error {
			if n := leader.Transport().Delivered(behind.ID()); n < 100<<10 {
				return fmt.Errorf("%d bytes have arrived", n)
			}
			return nil
		})

		w.cutLink(leader, third)
		w.fillDisk(leader)
		last := leader.Raft().LastIndex()
		if err := leader.Raft().Barrier(0).Error(); err == nil {
			t.Fatal("the leader has written to a full disk")
		}
		w.AwaitWithin(15*time.Second, "the other voters commit", func() error {
			if index := third.Raft().CommitIndex(); index <= last {
				return fmt.Errorf("the commit index is still %d", index)
			}
			return nil
		})
	})
}

// The target of a transfer dies while it catches up. That ends the first transfer to it, but a second
// one never ends; see leadership.transferWatch.
func TestLeaderWithAStuckTransferExits(t *testing.T) {
	for name, test := range map[string]struct {
		transfers int
		exits     bool
	}{
		"one transfer":  {1, false},
		"two transfers": {2, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.startCluster(3)
				leader, to := w.leader(), w.follower()
				w.catchUpSlowly(leader, to)
				for i := range test.transfers {
					if i > 0 {
						time.Sleep(raftnet.Timeout + raftnet.MaxRetryDelay) // The leader refuses an earlier retry.
					}
					err := leader.Coordinator().TransferTo(t.Context(), to.ID())
					if err == nil || !strings.Contains(err.Error(), "leadership transfer timeout") {
						t.Fatalf("the transfer's error is %v, want a timeout", err)
					}
				}
				w.daemon(to).Kill()

				daemon := w.daemon(leader)
				_ = daemon.Post("/topic/create?topic=during") // The watch needs a proposal to observe.
				time.Sleep(10 * time.Second)
				if test.exits {
					if err := daemon.Err(); err == nil || !strings.Contains(err.Error(), "transfer has been stuck") {
						t.Fatalf("the leader's error is %v", err)
					}
					w.startAgain(leader)
				}
				w.Await("writes resume", func() error { return daemon.Post("/topic/create?topic=after") })
			})
		})
	}
}

// catchUpSlowly keeps Raft's replication to a follower in one round for three seconds. Each request is
// small and fast enough that the transport does not report the follower as busy.
func (w *world) catchUpSlowly(leader, follower *cluster.Replica) {
	const requests, entriesPerRequest, delay = 5, 256, 600 * time.Millisecond
	w.starve(follower)
	// A round covers the entries that exist when it begins, so the current one must be held up first.
	w.Must(leader.Raft().Barrier(0).Error())
	w.Await("replication is held up", func() error {
		if !leader.Transport().Busy(follower.ID()) {
			return errors.New("no request is being retried")
		}
		return nil
	})
	var appended errgroup.Group
	for range requests * entriesPerRequest {
		appended.Go(func() error { return leader.Raft().Barrier(0).Error() })
	}
	w.Must(appended.Wait())
	w.drop(func(m message) bool {
		if m.isTo(follower) && m.replicates() {
			time.Sleep(delay)
		}
		return false
	})
	w.Await("replication resumes", func() error {
		if leader.Transport().Busy(follower.ID()) {
			return errors.New("the follower is busy")
		}
		return nil
	})
	time.Sleep(delay) // The retried request was the end of the previous round.
}
