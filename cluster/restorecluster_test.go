package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// After an accidental delete, a restore through one replica lists the nsqds of all replicas again.
// What was deleted before the backup stays deleted.
func TestRestoreBringsConnectedNsqdsBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		for i, r := range c.replicas {
			s := session(t, r, i)
			register(t, s, "orders", "billing")
			register(t, s, "orders", "tail#ephemeral")
			register(t, s, "replies#ephemeral", "")
			register(t, s, "clicks", "count")
			register(t, s, "clicks", "retired")
			register(t, s, "retired", "old")
		}
		c.checkSameState()
		at := c.replicas[0]
		change(t, at, fsm.DeleteTopic("retired"))
		change(t, at, fsm.DeleteChannel("clicks", "retired"))
		file := backup(t, at)
		register(t, at.sessions.All()[0], "orders", "newer")
		change(t, at, fsm.DeleteTopic("orders"))
		change(t, at, fsm.DeleteTopic("replies#ephemeral"))
		change(t, at, fsm.DeleteChannel("clicks", "count"))

		mustRestore(t, at, file, false)
		if !lists(at.registry.State(), "orders", 0) {
			t.Error("the restore returned before the nsqd of its own replica was listed")
		}
		const want = "clicks(true)[count] orders(true)[billing newer tail#ephemeral] replies#ephemeral(true)[] "
		eventually.True(t, eventually.Soon, "all registrations", func() error {
			state := at.registry.State()
			held := 0
			for row := range state.Held {
				if row.Category != "client" {
					held++
				}
			}
			if got := contents(state); got != want || held != 3*6+1 {
				return fmt.Errorf("%d registrations of %s", held, got)
			}
			return nil
		})
		c.checkSameState()
	})
}

// A replica that catches up on a restore through a Raft snapshot never applies the resync entry,
// but must still register its nsqds again.
func TestNsqdsComeBackAfterARestoreWithinASnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		register(t, session(t, r, 1), "orders", "billing")
		change(t, r, fsm.DeleteTopic("orders"))
		change(t, r, fsm.CreateTopic("orders"))
		r.dispatcher.catchUp(r.registry.State())
		awaitApplied(t, r)
		if !lists(r.registry.State(), "orders", 1) {
			t.Error("the nsqd is not listed")
		}
	})
}

// A preview changes nothing and predicts the result of the restore. The restore lists what it
// removes, and reports exceeded limits instead of enforcing them.
func TestPreviewPredictsTheRestore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		source := registryOf(t, fsm.CreateChannel("a", "c1"), fsm.CreateChannel("a", "c2"),
			fsm.CreateChannel("a", "c3"),
			fsm.CreateTopic("b"), fsm.CreateTopic("c"))
		file := backupFile(t, headerFor(source), bodyOf(t, source))
		cfg := testConfig(t)
		cfg.Limits.Topics = 3
		cfg.Limits.ChannelsPerTopic = 2
		r := openReady(t, cfg)
		register(t, session(t, r, 1), "live", "held")
		change(t, r, fsm.CreateChannel("live", "free"))
		change(t, r, fsm.CreateChannel("typo", "c"))

		if _, err := r.PreviewRestore(t.Context(), bytes.NewReader(file), false); !errors.Is(err,
			api.ErrForeignBackup) {
			t.Errorf("preview of a foreign backup: %v", err)
		}
		before := r.registry.Head().Fingerprint()
		preview, err := r.PreviewRestore(t.Context(), bytes.NewReader(file), true)
		if err != nil || r.registry.Head().Fingerprint() != before || r.journal.Length() > 0 {
			t.Fatalf("the preview failed or changed the registry: %v", err)
		}
		done, err := r.RestoreBackup(t.Context(), restorer, bytes.NewReader(file), true)
		if err != nil {
			t.Fatal(err)
		}
		removed := []api.RegistryName{{Topic: "live", Channel: "free"}, {Topic: "typo", Channel: "c"}, {Topic: "typo"}}
		limits := []string{"4 topics exceed -max-topics 3", "3 channels of topic a exceed -max-channels-per-topic 2"}
		if !slices.Equal(done.Removed, removed) || !slices.Equal(done.OverLimits, limits) || done.DryRun {
			t.Errorf("restored %+v", done)
		}
		done.DryRun = true
		done.Index = preview.Index
		if !reflect.DeepEqual(preview, done) {
			t.Errorf("preview %+v\nrestore %+v", preview, done)
		}
		awaitContents(t, r, "a(true)[c1 c2 c3] b(true)[] c(true)[] live(true)[held] ")
		if err := r.Change(t.Context(), fsm.CreateTopic("d")); !errors.Is(err, api.ErrLimit) {
			t.Errorf("a new topic after the restore: %v, want ErrLimit", err)
		}
	})
}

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

// newSlowCluster returns a cluster of three replicas. Calling slow delays every log write, so that
// the test can interrupt a restore before it finishes. Calling release removes the delay.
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

func TestRestoreSurvivesALeaderChange(t *testing.T) {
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
