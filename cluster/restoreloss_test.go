package cluster

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// If the replica that restores is lost, the restore can be repeated at another one.
func TestRestoreIsRepeatedAfterItsReplicaWasLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		file := manyTopics(t, restoredTopics)
		c, slow, release := newSlowCluster(t)
		change(t, c.replicas[0], fsm.CreateTopic("surplus"))
		lost := c.leader()
		slow()
		ctx, stop := context.WithCancel(context.Background())
		defer stop()
		ended := make(chan error, 1)
		go func() {
			_, err := lost.RestoreBackup(ctx, restorer, bytes.NewReader(file), true)
			ended <- err
		}()
		awaitTopics(t, c)
		c.cutOff(lost)
		stop()
		if err := <-ended; err == nil {
			t.Fatal("the restore was done before the replica was lost")
		}
		release()
		var rest []*Replica
		for i, r := range c.replicas {
			if r == lost {
				c.stop(i)
			} else {
				rest = append(rest, r)
			}
		}
		c.heal()
		c.leader(rest...)
		if n := rest[0].registry.State().Counts().Topics; n >= restoredTopics {
			t.Fatalf("%d topics before the restore is repeated", n)
		}
		mustRestore(t, rest[0], file, true)
		for i, r := range c.replicas {
			if r == nil {
				c.start(i)
			}
		}
		c.ready()
		c.checkSameState()
		if got := contents(c.replicas[0].registry.State()); got != fileContents(t, file) {
			t.Errorf("%d bytes of contents differ from the file's", len(got))
		}
	})
}

// restoredTopics is a number of topics whose restore takes many entries of the log.
const restoredTopics = 5000

// newSlowCluster returns three replicas. After slow, each write of their logs takes long, so that a
// restore is not done before it is disturbed. release ends that.
func newSlowCluster(t *testing.T) (c *testCluster, slow, release func()) {
	t.Helper()
	c = newTestCluster(t, 3, nil)
	slow = func() {
		for _, disk := range c.disks {
			disk.slow(100 * time.Millisecond)
		}
	}
	release = func() {
		for _, disk := range c.disks {
			disk.repair()
		}
	}
	return c, slow, release
}

// awaitTopics waits until every replica has some topics of the restore.
func awaitTopics(t *testing.T, c *testCluster) {
	t.Helper()
	eventually.True(t, eventually.Soon, "the begin of the restore", func() error {
		for _, r := range c.running() {
			if n := r.registry.State().Counts().Topics; n < 2 {
				return fmt.Errorf("%s has %d topics", r.Name(), n)
			}
		}
		return nil
	})
}

// If a follower restores and the leader ends, the restore goes on with the next leader.
func TestRestoreGoesOnWithTheNextLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		file := manyTopics(t, restoredTopics)
		c, slow, release := newSlowCluster(t)
		at := c.follower()
		slow()
		ended := make(chan error, 1)
		go func() {
			_, err := at.RestoreBackup(context.Background(), restorer, bytes.NewReader(file), true)
			ended <- err
		}()
		awaitTopics(t, c)
		old := c.index(c.leader())
		if n := at.registry.State().Counts().Topics; n >= restoredTopics {
			t.Fatal("the restore was done before the leader was lost")
		}
		release()
		c.stop(old)
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		c.start(old)
		c.ready()
		c.checkSameState()
		if got := contents(c.replicas[old].registry.State()); got != fileContents(t, file) {
			t.Errorf("%d bytes of contents differ from the file's", len(got))
		}
	})
}

// A restore first waits for everything that was committed before it, even at a replica that is behind.
func TestRestoreAtAReplicaThatIsBehind(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		change(t, c.replicas[0], fsm.CreateTopic("topic"))
		c.checkSameState()
		behind := c.follower()
		file := backup(t, behind)
		c.cutOff(behind)
		var rest []*Replica
		for _, r := range c.running() {
			if r != behind {
				rest = append(rest, r)
			}
		}
		change(t, c.leader(rest...), fsm.CreateTopic("surplus"))
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		if done, err := behind.RestoreBackup(ctx, restorer, bytes.NewReader(file), false); err == nil {
			t.Errorf("restored %+v while cut off", done)
		}
		c.heal()
		c.leader()
		eventually.True(t, 2*eventually.Soon, "a restore", func() error {
			_, err := restore(behind, file, false)
			return err
		})
		c.checkSameState()
		if got := contents(behind.registry.State()); got != "topic(true)[] " {
			t.Errorf("contents %s", got)
		}
	})
}
