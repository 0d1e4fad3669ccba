package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/cluster/internal/raftnet"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// faultyCluster is a testCluster that checks that no acknowledged change is lost when a disk fails.
type faultyCluster struct {
	*testCluster
	acks *ledger
}

// ledger holds the topics that clients have created successfully.
type ledger struct {
	t      *testing.T
	mu     sync.Mutex
	topics []string
}

// Write creates topics at a replica until the context ends.
func (l *ledger) Write(ctx context.Context, r *Replica) {
	for n := 0; ctx.Err() == nil; n++ {
		topic := fmt.Sprintf("%s-%d", r.Name(), n)
		err := r.Change(ctx, fsm.CreateTopic(topic))
		var known *api.Error
		switch {
		case err == nil:
			l.mu.Lock()
			l.topics = append(l.topics, topic)
			l.mu.Unlock()
		case !errors.As(err, &known):
			l.t.Errorf("%s: %v", topic, err)
		}
		await.Sleep(ctx, 100*time.Millisecond)
	}
}

func (l *ledger) length() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.topics)
}

// check reports each acknowledged topic that the state lacks.
func (l *ledger) check(s *fsm.State) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, topic := range l.topics {
		if _, ok := s.Lookup(topic); !ok {
			l.t.Errorf("%s was acknowledged and is missing", topic)
		}
	}
}

// commits waits until the replica commits a change.
func (c *faultyCluster) commits(r *Replica) {
	c.t.Helper()
	topic := "at-" + r.Name()
	eventually.True(c.t, 2*eventually.Soon, r.Name()+" commits", func() error {
		return r.Change(c.t.Context(), fsm.CreateTopic(topic))
	})
	c.acks.mu.Lock()
	defer c.acks.mu.Unlock()
	c.acks.topics = append(c.acks.topics, topic)
}

// survive breaks the disk of one replica while all three accept changes. Writes to that disk return
// outcome; if hangs is true, they first hang until the other replicas have moved on. The replica
// must shut down with an error that contains every string in says. After its restart, no replica
// may lack an acknowledged change.
func (c *faultyCluster) survive(sick int, hangs bool, outcome error, says ...string) {
	c.t.Helper()
	r := c.replicas[sick]
	register(c.t, session(c.t, r, 1), "acknowledged", "channel")
	awaitApplied(c.t, r)
	ctx, stop := context.WithCancel(c.t.Context())
	var storm sync.WaitGroup
	for _, r := range c.replicas {
		storm.Go(func() { c.acks.Write(ctx, r) })
	}
	eventually.True(c.t, eventually.Soon, "changes", func() error {
		if n := c.acks.length(); n < 30 {
			return fmt.Errorf("%d", n)
		}
		return nil
	})
	if hangs {
		c.disks[sick].hang()
	} else {
		c.disks[sick].fail(outcome)
	}
	checkFailure(c.t, r, says...)
	if hangs {
		c.cutOff(r) // A process that has exited sends nothing.
	}
	closed := make(chan error, 1)
	go func() { closed <- r.Close() }() // The daemon closes a failed replica.
	for _, o := range c.others(sick) {
		c.commits(o)
	}
	c.disks[sick].fail(outcome)
	stop()
	storm.Wait()
	// Close also writes to the log file, so it may report the injected error.
	if err := <-closed; err != nil && !errors.Is(err, outcome) {
		c.t.Error(err)
	}
	c.heal()
	c.replicas[sick] = nil
	c.start(sick)
	c.ready()
	c.checkSameState()
	for _, r := range c.replicas {
		c.acks.check(r.registry.State())
		if !lists(r.registry.State(), "acknowledged", 1) {
			c.t.Errorf("%s: the registration that was there is missing", r.Name())
		}
	}
}

// A replica whose log fails or hangs shuts down with advice, and the others keep working. A hung write may still
// succeed later, or fail.
func TestReplicaWithAFailedDiskShutsDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := &faultyCluster{newTestCluster(t, 3, nil), &ledger{t: t}}
		const failed, hung = "free up space or replace the disk, then restart", "shutting down so that another " +
			"replica " +
			"can lead"
		for _, e := range []struct {
			role    string
			outcome error
			hangs   bool
			says    []string
		}{
			{"leader", diskError("write", syscall.EIO), false, []string{"input/output error", failed}},
			{"follower", diskError("fsync", syscall.EIO), false, []string{"input/output error", failed}},
			{"leader", nil, true, []string{"the disk hangs", hung}},
			{"follower", plainraft.ErrInjected, true, []string{"the disk hangs", hung}},
		} {
			t.Logf("%s: %s", e.role, e.says[0])
			c.survive(c.choose(e.role), e.hangs, e.outcome, append(e.says, "log store")...)
		}
	})
}

// This covers hashicorp/raft issue 612, where replication stalls after one rejected AppendEntries.
func TestReplicationResumesAfterAFollowerFails(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader, bad := c.leader(), c.disks[c.choose("follower")]
		s := session(t, leader, 1)
		for round := range 5 {
			bad.fail(errors.New("failing once"))
			for n := range 50 {
				register(t, s, fmt.Sprintf("topic-%d-%d", round, n), "")
			}
			awaitApplied(t, leader)
			bad.repair()
		}
		c.checkSameState()
	})
}

func TestTransientLogFailureOnlyDelaysChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s := session(t, r, 1)
		awaitApplied(t, r)
		disk.fail(errors.New("input/output error"))
		register(t, s, "topic", "")
		done := make(chan error)
		go func() { done <- r.Change(context.Background(), fsm.CreateTopic("other")) }()
		eventually.True(t, eventually.Soon, "no leader", func() error {
			if r.leadership.Term().Own {
				return errors.New("still leads")
			}
			return nil
		})
		disk.repair()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if !lists(read(t, r), "topic", 1) {
			t.Error("the registration is missing")
		}
		awaitApplied(t, r)
		if got := read(t, r).Counts(); got.Topics != 2 || got.Sessions != 1 {
			t.Errorf("registry has %+v", got)
		}
	})
}

// If the leader's disk hangs, the others elect a new leader long before the watchdog would shut the
// old one down. The old leader becomes a follower once its disk works again.
func TestLeaderWithAHungDiskStopsItsHeartbeats(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		sick := c.choose("leader")
		c.disks[sick].hang()
		eventually.True(t, 2*eventually.Soon, "another leads and commits", func() error {
			r := c.others(sick)[0]
			if err := r.Change(t.Context(), fsm.CreateTopic("meanwhile")); err != nil {
				return err
			}
			if r.leadership.Term().Leader == c.replicas[sick].ID() {
				return errors.New("the replica leads whose disk hangs")
			}
			return nil
		})
		if s, err := c.replicas[sick].reads.ReadFresh(t.Context(), consistency.Leader, ""); err == nil &&
			!exists(s, "meanwhile") {
			t.Error("it answers as the leader after another was elected")
		}
		if len(c.replicas[sick].Failed()) > 0 {
			t.Errorf("it was told before: %v", <-c.replicas[sick].Failed())
		}
		c.disks[sick].repair()
		eventually.True(t, 2*eventually.Soon, "it follows", func() error {
			return c.replicas[sick].Change(t.Context(), fsm.CreateTopic("later"))
		})
		c.checkSameState()
	})
}

// A leader keeps its lease while both followers write entries for longer than -raft-timeout.
func TestHeartbeatsDuringSlowWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		leader := c.replicas[c.choose("leader")]
		term := leader.raft.CurrentTerm()

		changed := make(chan error, 1)
		for i, r := range c.replicas {
			if r != leader {
				c.disks[i].hang()
			}
		}
		go func() { changed <- leader.Change(t.Context(), fsm.CreateTopic("slow")) }()
		const answered = 2500 * time.Millisecond // A follower responds to heartbeats for 3 s of a write.
		if plainraft.BecomesTrue(answered, func() bool {
			return leader.raft.CurrentTerm() != term || leader.raft.State() != raft.Leader
		}) {
			t.Error("the leader is deposed while its followers write")
		}
		for _, disk := range c.disks {
			if disk.faults() == 0 && disk != c.disks[c.index(leader)] {
				t.Error("a follower has not written anything")
			}
			disk.repair()
		}
		if err := <-changed; err != nil {
			t.Error(err)
		}
	})
}

// A follower that has accepted a commit index from a leader must not restart in an older term, even
// if it has neither voted in the leader's term nor stored an entry of it. A deposed leader could
// otherwise truncate entries that the follower has acknowledged as committed.
func TestTermOfACommitSurvivesACrash(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		checkTermSurvivesACrash(t, func(request *raft.AppendEntriesRequest, last *raft.Log) {
			request.PrevLogEntry = last.Index
			request.PrevLogTerm = last.Term
			request.LeaderCommitIndex = last.Index
		})
	})
}

// A request that overlaps the log may truncate the only entries from which a restart would recover a term.
func TestTermOfAnOverlapSurvivesACrash(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		checkTermSurvivesACrash(t, func(request *raft.AppendEntriesRequest, last *raft.Log) {
			request.PrevLogEntry = last.Index - 1
			request.PrevLogTerm = last.Term
			request.Entries = []*raft.Log{last}
		})
	})
}

// checkTermSurvivesACrash sends a follower a request of a new term, and checks the term in a copy of its
// data path. fill completes the request, given the last entry that the follower has applied.
func checkTermSurvivesACrash(t *testing.T, fill func(request *raft.AppendEntriesRequest, last *raft.Log)) {
	t.Helper()
	c := newTestCluster(t, 2, nil)
	c.checkSameState()
	leader, follower := c.leader(), c.follower()
	var last raft.Log
	if err := follower.stores.Log.GetLog(follower.applied.Load(), &last); err != nil {
		t.Fatal(err)
	}
	id := []byte(leader.ID())
	request := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: id},
		Term:      last.Term + 100,
	}
	fill(request, &last)
	// Without the old leader there is no election that would write the term for another reason.
	if err := leader.raft.Shutdown().Error(); err != nil {
		t.Fatal(err)
	}
	dialer := openPort(t, leader.self, leader.keys, leader.peers)
	sender := raftnet.New(raftnet.Config{ID: leader.ID(), Dialer: dialer, Peers: leader.peers})
	defer func() { _ = sender.Close() }()
	var response raft.AppendEntriesResponse
	err := sender.AppendOnce(raft.ServerID(follower.ID()), raft.ServerAddress(follower.ID()), request, &response)
	if err != nil || !response.Success {
		t.Fatalf("response %+v, error %v", response, err)
	}

	image := filepath.Join(t.TempDir(), "crashed")
	if err := os.CopyFS(image, os.DirFS(follower.data.Dir)); err != nil {
		t.Fatal(err)
	}
	stores, closeStores := storesOf(t, image)
	defer closeStores()
	if term, err := stores.Stable.GetUint64([]byte("CurrentTerm")); err != nil || term != request.Term {
		t.Errorf("after a crash the term is %d (error %v), want %d", term, err, request.Term)
	}
}

// The transport writes the term outside Raft's stable store, and the disk watchdog must cover that write too.
func TestHungWriteOfTheTermShutsTheReplicaDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var hangs atomic.Bool
		cfg := testConfig(t)
		cfg.Host.SyncHook = onSync(storage.VotesFile, func() error {
			if hangs.Load() {
				<-t.Context().Done()
			}
			return nil
		})
		r := openReady(t, cfg)
		var last raft.Log
		if err := r.stores.Log.GetLog(r.applied.Load(), &last); err != nil {
			t.Fatal(err)
		}
		hangs.Store(true)
		start := time.Now()
		err := appendAs(t, r, port.Peer{ID: "leader", Cluster: r.data.Cluster()}, r.ID(), &raft.AppendEntriesRequest{
			RPCHeader:         plainraft.HeaderOf("leader"),
			Term:              last.Term + 100,
			PrevLogEntry:      last.Index,
			PrevLogTerm:       last.Term,
			LeaderCommitIndex: last.Index,
		})
		if err == nil {
			t.Error("the request was accepted before its term was on disk")
		}
		checkFailure(t, r, "cannot write the term", "the disk hangs")
		if took := time.Since(start); took < storage.WriteLimit {
			t.Errorf("the replica shut down after %s, before the limit of %s", took, storage.WriteLimit)
		}
	})
}

// Raft's term and vote go through the vote store, and can be read back after the replica has closed.
func TestVoteSurvivesClose(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := t.TempDir()
		r := openReady(t, configAt(t, dir))
		id := r.ID()
		mustClose(t, r)
		s, closeStores := storesOf(t, dir)
		defer closeStores()
		term, err := s.Stable.GetUint64([]byte("CurrentTerm"))
		votedIn, err2 := s.Stable.GetUint64([]byte("LastVoteTerm"))
		votedFor, err3 := s.Stable.Get([]byte("LastVoteCand"))
		if err := errors.Join(err, err2, err3); err != nil || term == 0 || votedIn != term || string(votedFor) != id {
			t.Errorf("vote of term %d for %q, want term %d for %q (error %v)", votedIn, votedFor, term, id, err)
		}
	})
}
