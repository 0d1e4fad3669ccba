package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// faultyCluster is a testCluster in which the log of one replica at a time can fail.
type faultyCluster struct {
	*testCluster
	logs map[int]*plainraft.FaultLog // by number; a restart makes a healthy one
	acks *ledger
}

func newFaultyCluster(t *testing.T, watch func(*storage.WatchedLog), alter ...func(int, *Config)) *faultyCluster {
	t.Helper()
	c := &faultyCluster{logs: make(map[int]*plainraft.FaultLog), acks: &ledger{t: t}}
	c.testCluster = newTestCluster(t, 3, func(i int, cfg *Config) {
		f := &plainraft.FaultLog{}
		c.logs[i] = f
		cfg.hooks.wrapLog = func(log raft.LogStore) raft.LogStore {
			f.LogStore = log
			return f
		}
		cfg.hooks.watch = watch
		for _, f := range alter {
			f(i, cfg)
		}
	})
	t.Cleanup(func() { // before the replicas are closed
		for _, f := range c.logs {
			f.SetFault(nil)
		}
	})
	return c
}

// choose returns the number of the leader, or of a follower.
func (c *faultyCluster) choose(role string) int {
	c.t.Helper()
	leader := c.leader()
	for i, r := range c.replicas {
		if (r == leader) == (role == "leader") {
			return i
		}
	}
	return 0
}

// others returns all replicas but one.
func (c *faultyCluster) others(sick int) []*Replica {
	var all []*Replica
	for i, r := range c.replicas {
		if i != sick {
			all = append(all, r)
		}
	}
	return all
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
		await.Sleep(ctx, time.Millisecond)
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

// ending describes how the log of a replica fails. nil functions do nothing.
type ending struct {
	fault func(write func() error) error
	ended func() // called after the replica has reported that it ends
	heal  func() // called after the others have continued
}

func (e ending) Complete() ending {
	if e.ended == nil {
		e.ended = func() {}
	}
	if e.heal == nil {
		e.heal = func() {}
	}
	return e
}

// survive makes the log of one replica fail while all three accept changes. The replica must end with an error that
// contains all the given words, and the others must go on. After a restart with a working log, no acknowledged change
// may be missing at any replica.
func (c *faultyCluster) survive(sick int, e ending, says ...string) {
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
	e = e.Complete()
	c.logs[sick].SetFault(e.fault)
	checkFailure(c.t, r, says...)
	e.ended()
	closed := make(chan error, 1)
	go func() { closed <- r.Close() }() // as the daemon does
	for _, o := range c.others(sick) {
		c.commits(o)
	}
	e.heal()
	stop()
	storm.Wait()
	if err := <-closed; err != nil {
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

func checkFailure(t testing.TB, r *Replica, says ...string) {
	t.Helper()
	select {
	case err := <-r.Failed():
		for _, part := range says {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("says %q, without %q", err, part)
			}
		}
	case <-time.After(2 * eventually.Soon):
		t.Fatal("the replica does not say that its log is bad")
	}
}

// diskError returns the error of a system call.
func diskError(call string, cause syscall.Errno) error {
	return &fs.PathError{Op: call, Path: storage.LogFile, Err: cause}
}

// A replica whose log fails or hangs ends with an error that says what to do, and the others go on.
// A write that hangs may reach the disk later. When the replica ends, its network is cut too,
// because an ended process sends nothing.
func TestReplicaWithABadLogEnds(t *testing.T) {
	c := newFaultyCluster(t, shortWriteLimit)
	const failed, hung = "free up space or replace the disk, then restart", "shutting down so that another replica " +
		"can lead"
	for _, e := range []struct {
		role    string
		outcome func(write func() error) error
		hangs   bool
		says    []string
	}{
		{"leader", func(func() error) error {
			return diskError("write", syscall.EIO)
		}, false, []string{"input/output error", failed}},
		{"follower", func(write func() error) error {
			return errors.Join(diskError("fsync", syscall.EIO), write())
		}, false,
			[]string{"input/output error", failed}},
		{"leader", lands, true, []string{"the disk hangs", hung}},
		{"follower", isLost, true, []string{"the disk hangs", hung}},
	} {
		t.Logf("%s: %s", e.role, e.says[0])
		how, sick := ending{fault: e.outcome}, c.choose(e.role)
		if e.hangs {
			how.fault, how.heal = hang(e.outcome)
			how.ended = func() { c.cutOff(c.replicas[sick], true) }
		}
		c.survive(sick, how, append(e.says, "log store")...)
	}
}
