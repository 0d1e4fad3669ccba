package clustertest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// A backup of one replica is restored at another. Afterwards every replica has the topics and
// channels in the backup, and those that connected nsqds hold.
func TestRestoreThroughAnotherReplica(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.AddCluster("r", 3, w.requireToken("operator"), "-cluster-tls=off")
		for _, r := range c {
			r.Token = "operator"
		}
		w.form(c)
		w.connect(c[0], 0, "REGISTER live channel")
		gone := w.connect(c[1], 1, "REGISTER left channel")
		w.create(c[0], "made/channel")
		w.create(c[2], "bare")
		w.agree(c)
		file := w.backup(c.AwaitLeader())
		header, saved := w.decode(file)

		disconnect(gone)
		w.delete(c[0], "made")
		w.delete(c[1], "left")
		w.create(c[2], "live/later", "new/a", "new/b")
		late := w.connect(c[2], 2, "REGISTER held held")
		w.create(c[2], "held/free")
		w.agree(c)

		done := w.restore(follower(c), restoreOwn, file).Restored
		want := api.Restored{
			TopicsCreated:   2,
			ChannelsCreated: 2,
			TopicsRemoved:   1,
			ChannelsRemoved: 4,
			TopicsKept:      1,
			ChannelsKept:    1,
			Index:           done.Index,
		}
		if done != want {
			w.Errorf("restored %+v, want %+v", done, want)
		}
		w.agree(c)
		made := w.history(c[0], fmt.Sprint("topic=made&limit=1&kind=", history.TopicCreated))
		if len(made) != 1 || made[0].Address != w.Operator.Addr().String() || made[0].Caller != "operator" ||
			made[0].Index <= header.Index {
			w.Errorf("the history does not say who restored: %+v", made)
		}
		w.checkContents(c[0], "bare[] held[held] left[channel] live[channel] made[channel]")
		w.checkListed(c[0], "live", 0, true)
		w.checkListed(c[0], "held", 2, true)
		w.checkListed(c[0], "left", 1, false)
		if now := w.status(c[0]).Registry; now.Sessions != 2 || done.Index > now.Index || done.Index <= header.Index {
			w.Errorf("done at index %d, and the registry is %+v", done.Index, now)
		}

		again := w.restore(c.AwaitLeader(), restoreOwn, file).Restored
		if again != (api.Restored{TopicsKept: 1, ChannelsKept: 1, Index: again.Index}) {
			w.Errorf("restored again: %+v", again)
		}
		disconnect(late)
		w.agree(c)
		if last := w.restore(follower(c), restoreOwn, file); last.TopicsRemoved != 1 || last.ChannelsRemoved != 1 {
			w.Errorf("when no nsqd holds the topic: %+v", last)
		}
		w.agree(c)
		w.checkContents(c[0], contents(saved))
	})
}

// A restore of chosen topics deletes nothing, and brings no other topic back, not even from an nsqd.
func TestRestoreOfChosenTopicsLeavesTheRestAlone(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.connect(r, 1, "REGISTER orders2 c")
		w.create(r, "orders/lost")
		file := w.backup(r)
		w.delete(r, "orders/lost", "orders2")
		w.create(r, "orders/newer", "newer/c")
		w.restore(r, "/cluster/restore/topics?topic=orders&force=true", file)
		w.checkContents(r, "newer[c] orders[lost newer]")
		w.restore(r, "/cluster/restore/topics?topic=*", file)
		w.checkContents(r, "newer[c] orders[lost newer] orders2[c]")
	})
}

// A restore ignores the producers, orphans and tombstones in the file.
func TestRestoreLeavesSessionsAlone(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.populate(r)
		file := w.backup(r)
		for n := range 5 {
			w.connect(r, 10+n, "REGISTER topic")
		}
		w.tombstone(r, "topic", 4)
		listings, counts := w.listings(r), w.registry(r).Counts()
		w.restore(r, restoreOwn, file)
		if after := w.listings(r); after != listings || w.registry(r).Counts() != counts {
			w.Errorf("the registry has %s\nbefore %s", after, listings)
		}
	})
}

func TestRestoreCreatesNoEphemeralNames(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		s := w.connect(r, 1, "REGISTER e#ephemeral channel", "REGISTER topic x#ephemeral")
		file := w.backup(r)
		if done := w.restore(r, restoreOwn, file); done.Restored != (api.Restored{Index: done.Index}) {
			w.Errorf("a restore of the current contents: %+v", done)
		}
		disconnect(s)
		w.delete(r, "e#ephemeral", "topic")
		if done := w.restore(r, restoreOwn, file); done.TopicsCreated != 1 || done.ChannelsCreated != 0 {
			w.Errorf("restored %+v", done)
		}
		w.checkContents(r, "topic[]")
	})
}

// manyTopics returns a foreign backup with n topics, and its contents.
func (w *world) manyTopics(n int) (file []byte, want string) {
	var changes []fsm.Change
	for i := range n {
		changes = append(changes, fsm.CreateChannel(fmt.Sprintf("topic-%06d", i), "channel"))
	}
	file = w.seal(w.forge(changes...))
	_, state := w.decode(file)
	return file, contents(state)
}

func TestRestoreKeepsConcurrentRegistrations(t *testing.T) {
	simulate(t, func(w *world) {
		const restored = 3000
		file, _ := w.manyTopics(restored)
		c := w.startCluster(3)
		ctx, stop := context.WithCancel(w.Context())
		defer stop()
		var storm sync.WaitGroup
		registered := make([]int, len(c))
		for i, r := range c {
			s := w.connect(r, i)
			storm.Go(func() {
				for ; await.Sleep(ctx, time.Millisecond); registered[i]++ {
					w.send(s, fmt.Sprintf("REGISTER live-%d-%d channel", i, registered[i]))
				}
			})
		}
		for range 3 {
			w.restore(follower(c), restoreForeign, file)
		}
		stop()
		storm.Wait()
		w.agree(c)
		want := restored
		for i, n := range registered {
			want += n
			for k := range n {
				w.checkListed(c[0], fmt.Sprintf("live-%d-%d", i, k), i, true)
			}
		}
		if got := w.status(c[0]).Registry.Topics; got != want || want == restored {
			w.Errorf("%d topics, want %d, including some that nsqds registered", got, want)
		}
	})
}

func TestOneRestoreAtATime(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.create(r, "topic")
		file := w.backup(r)
		body, feed := io.Pipe()
		first := inBackground(func() error {
			_, err := restoreFrom(r, restoreOwn, body)
			return err
		})
		_, err := feed.Write(file[:10])
		w.Must(err)
		time.Sleep(10 * time.Millisecond)
		w.checkError(tryRestore(r, restoreOwn, file), "RESTORING")
		_, err = feed.Write(file[10:])
		w.Must(err)
		w.Must(feed.Close())
		w.Must(first())
		w.restore(r, restoreOwn, file)
		w.checkError(tryRestore(r, restoreOwn, file[:10]), "BAD_SNAPSHOT")
		w.restore(r, restoreOwn, file)
	})
}

// After an accidental delete, a restore through one replica lists the nsqds of all replicas again.
// What was deleted before the backup stays deleted.
func TestRestoreBringsConnectedNsqdsBack(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		commands := []string{
			"REGISTER orders billing", "REGISTER orders tail#ephemeral", "REGISTER replies#ephemeral",
			"REGISTER clicks count", "REGISTER clicks retired", "REGISTER retired old",
		}
		at := c[0]
		own := w.connect(at, 0, commands...)
		w.connect(c[1], 1, commands...)
		w.connect(c[2], 2, commands...)
		w.agree(c)
		w.delete(at, "retired", "clicks/retired")
		file := w.backup(at)

		w.send(own, "REGISTER orders newer")
		w.delete(at, "orders", "replies#ephemeral", "clicks/count")
		w.restore(at, restoreOwn, file)
		w.checkListed(at, "orders", 0, true)
		w.Await("all registrations are back", func() error {
			held := 0
			for key, rows := range w.debug(at) {
				if !strings.HasPrefix(key, "client:") {
					held += len(rows)
				}
			}
			if held != 3*6+1 {
				return fmt.Errorf("there are %d", held)
			}
			return nil
		})
		w.checkContents(at, "clicks[count] orders[billing newer tail#ephemeral] replies#ephemeral[]")
		w.agree(c)
	})
}

// A preview changes nothing and predicts the result of the restore. The restore lists what it
// removes, and reports exceeded limits instead of enforcing them.
func TestPreviewPredictsTheRestore(t *testing.T) {
	simulate(t, func(w *world) {
		file := w.seal(w.forge(fsm.CreateChannel("a", "c1"), fsm.CreateChannel("a", "c2"),
			fsm.CreateChannel("a", "c3"), fsm.CreateTopic("b"), fsm.CreateTopic("c")))
		r := w.startOne("-max-topics=3", "-max-channels-per-topic=2")
		w.connect(r, 1, "REGISTER live held")
		w.create(r, "live/free", "typo/c")
		var preview api.RestoreReport
		w.checkUnchanged(r, func() {
			for _, route := range []string{"", "?force=false", "/preview", "/topics?topic=a"} {
				w.checkError(tryRestore(r, "/cluster/restore"+route, file), "FOREIGN_SNAPSHOT")
			}
			w.restore(r, "/cluster/restore/topics?topic=a&force=true&dry_run=true", file)
			preview = w.restore(r, "/cluster/restore/preview?force=true", file)
		})

		done := w.restore(r, restoreForeign, file)
		removed := []api.RegistryName{{Topic: "live", Channel: "free"}, {Topic: "typo", Channel: "c"}, {Topic: "typo"}}
		limits := []string{"4 topics exceed -max-topics 3", "3 channels of topic a exceed -max-channels-per-topic 2"}
		if !slices.Equal(done.Removed, removed) || !slices.Equal(done.OverLimits, limits) || done.DryRun {
			w.Errorf("restored %+v", done)
		}
		if len(preview.Created) != done.TopicsCreated+done.ChannelsCreated {
			w.Errorf("the preview names %v, but the restore created %+v", preview.Created, done.Restored)
		}
		done.DryRun = true
		done.Created = preview.Created
		done.Index = preview.Index
		if !reflect.DeepEqual(preview, done) {
			w.Errorf("preview %+v\nrestore %+v", preview, done)
		}
		w.awaitContents(r, "a[c1 c2 c3] b[] c[] live[held]")
		w.checkError(r.Post(changePath("create", "d")), "LIMIT_REACHED")
	})
}

// restoredTopics is a number of topics whose restore takes many log entries.
const restoredTopics = 5000

// beginRestore starts a restore on slow disks, and returns when every replica has applied a part of it.
func (w *world) beginRestore(c cluster, at replica, file []byte) (wait func() error) {
	for _, r := range c {
		r.Disk.Slow(100 * time.Millisecond)
	}
	wait = inBackground(func() error { return tryRestore(at, restoreForeign, file) })
	for _, r := range c {
		w.awaitStatus(r, "the restore has begun", func(s api.Status) bool { return s.Registry.Topics > 1 })
	}
	if w.status(at).Registry.Topics >= restoredTopics {
		w.Fatalf("the restore is already complete")
	}
	for _, r := range c {
		r.Disk.Repair()
	}
	return wait
}

// If the replica that restores is lost, the restore can be repeated at another one.
func TestRestoreIsRepeatedAfterItsReplicaWasLost(t *testing.T) {
	simulate(t, func(w *world) {
		file, want := w.manyTopics(restoredTopics)
		c := w.startCluster(3)
		w.create(c[0], "surplus")
		lost := c.AwaitLeader()
		wait := w.beginRestore(c, lost, file)
		lost.Kill()
		if wait() == nil {
			w.Fatalf("the restore was complete before the replica was lost")
		}
		next := c.AwaitLeader()
		if n := w.status(next).Registry.Topics; n >= restoredTopics {
			w.Fatalf("%d topics before the restore is repeated", n)
		}
		w.restore(next, restoreForeign, file)
		w.start(lost)
		w.agree(c)
		w.checkContents(lost, want)
	})
}

func TestRestoreSurvivesALeaderChange(t *testing.T) {
	simulate(t, func(w *world) {
		file, want := w.manyTopics(restoredTopics)
		c := w.startCluster(3)
		old := c.AwaitLeader()
		wait := w.beginRestore(c, follower(c), file)
		w.Must(old.Stop())
		w.Must(wait())
		w.start(old)
		w.agree(c)
		w.checkContents(old, want)
	})
}

// A restore first waits for everything that was committed before it, even at a replica that is behind.
func TestRestoreAtAReplicaThatIsBehind(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		w.create(c[0], "topic")
		w.agree(c)
		behind := follower(c)
		file := w.backup(behind)
		w.Partition(behind)
		w.create(c.AwaitLeader(), "surplus")

		ctx, cancel := context.WithTimeout(w.Context(), 100*time.Millisecond)
		defer cancel()
		response, err := behind.Do(ctx, http.MethodPost, restoreOwn, bytes.NewReader(file))
		if err == nil && response.Err() == nil {
			w.Errorf("restored while cut off: %s", response.Body)
		}
		w.Heal()
		w.Await("a restore succeeds", func() error { return tryRestore(behind, restoreOwn, file) })
		w.agree(c)
		w.checkContents(behind, "topic[]")
	})
}
