package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// topicsOf parses "t[c d]; u" as two topics that exist, the first with two channels. A topic in parentheses does not
// exist.
func topicsOf(text string) []topicContents {
	var all []topicContents
	for field := range strings.SplitSeq(text, ";") {
		name, channels, _ := strings.Cut(strings.TrimSuffix(strings.TrimSpace(field), "]"), "[")
		if name == "" {
			continue
		}
		bare := strings.Trim(name, "()")
		all = append(all, topicContents{bare, bare == name, strings.Fields(channels)})
	}
	return all
}

func TestChangesToContents(t *testing.T) {
	for _, c := range []struct{ now, wanted, changes string }{
		{"", "", ""},
		{"t[c]; u", "t[c]; u", ""},
		{"", "t[c d]; u", "+t +t/c +t/d +u"},
		{"t[c]", "t[d]", "+t/d -t/c"},
		{"t[c d]; u", "", "-t/c -t/d -t -u"},
		{"a; c", "b", "+b -a -c"},
		{"", "e#ephemeral[c x#ephemeral]", ""},
		{"e#ephemeral", "e#ephemeral[c x#ephemeral]", "+e#ephemeral/c"},
		{"e#ephemeral[c x#ephemeral]", "e#ephemeral", "-e#ephemeral/c -e#ephemeral/x#ephemeral"},
		{"e#ephemeral[c]", "", "-e#ephemeral/c -e#ephemeral"},
		{"", "t[x#ephemeral]", "+t"},
		{"(e#ephemeral)[c]", "(e#ephemeral)[c]", ""},
		{"(e#ephemeral)[c]", "e#ephemeral[c d]", ""},
		{"e#ephemeral", "(e#ephemeral)[c]", "+e#ephemeral/c"},
		{"", "(e#ephemeral)[c]", ""},
		{"(e#ephemeral)[c]", "", "-e#ephemeral/c -e#ephemeral"},
	} {
		var got []string
		for change := range changesTo(topicsOf(c.now), topicsOf(c.wanted)) {
			sign := "+"
			if change.Kind == fsm.KindPrune {
				sign = "-"
			}
			got = append(got, sign+strings.TrimSuffix(change.Topic+"/"+change.Channel, "/"))
		}
		if text := strings.Join(got, " "); text != c.changes {
			t.Errorf("from %q to %q: %q, want %q", c.now, c.wanted, text, c.changes)
		}
		for n := range got {
			left := n
			for range changesTo(topicsOf(c.now), topicsOf(c.wanted)) {
				if left--; left < 0 {
					break // The runtime panics if the iterator ignores this.
				}
			}
		}
	}
}

// A backup of one replica is restored at another. Afterwards every replica has the topics and channels in the backup,
// and those that connected nsqds hold.
func TestRestoreThroughAnotherReplica(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, nil)
		register(t, session(t, c.replicas[0], 0), "live", "channel")
		gone := session(t, c.replicas[1], 1)
		register(t, gone, "left", "channel")
		change(t, c.replicas[0], fsm.CreateChannel("made", "channel"))
		change(t, c.replicas[2], fsm.CreateTopic("bare"))
		c.checkSameState()
		file := backup(t, c.leader())
		want := fileContents(t, file)

		endSession(gone)
		change(t, c.replicas[0], fsm.DeleteTopic("made"))
		change(t, c.replicas[1], fsm.DeleteTopic("left"))
		change(t, c.replicas[2], fsm.CreateChannel("live", "later"))
		change(t, c.replicas[2], fsm.CreateChannel("new", "a"))
		change(t, c.replicas[2], fsm.CreateChannel("new", "b"))
		late := session(t, c.replicas[2], 2)
		register(t, late, "held", "held")
		change(t, c.replicas[2], fsm.CreateChannel("held", "free"))
		c.checkSameState()

		done := mustRestore(t, c.follower(), file, false)
		expect := api.Restored{
			TopicsCreated:   2,
			ChannelsCreated: 2,
			TopicsRemoved:   1,
			ChannelsRemoved: 4,
			TopicsKept:      1,
			ChannelsKept:    1,
			Index:           done.Index,
		}
		if done != expect {
			t.Errorf("restored %+v, want %+v", done, expect)
		}
		c.checkSameState()
		state := c.replicas[0].registry.State()
		if made := state.History(history.Filter{Topic: "made", Kind: history.TopicCreated, Limit: 1}); len(made) != 1 ||
			made[0].Address != restorer.Address || made[0].Caller != restorer.Caller {
			t.Errorf("the history does not say who restored: %+v", made)
		}
		if got := contents(state); !sameTopics(got, want+"held(true)[held] ") {
			t.Errorf("contents %s\nthe file's and what is held: %s", got, want)
		}
		if !lists(state, "live", 0) || !lists(state, "held", 2) || lists(state, "left", 1) ||
			state.Counts().Sessions != 2 {
			t.Errorf("registry has %s, %+v", listings(state), state.Counts())
		}
		if done.Index > state.Index() || done.Index <= header(t, file).Index {
			t.Errorf("done at index %d, the registry is at %d", done.Index, state.Index())
		}
		again := mustRestore(t, c.leader(), file, false)
		if again != (api.Restored{TopicsKept: 1, ChannelsKept: 1, Index: again.Index}) {
			t.Errorf("restored again: %+v", again)
		}
		endSession(late)
		if last := mustRestore(t, c.follower(), file, false); last.TopicsRemoved != 1 || last.ChannelsRemoved != 1 {
			t.Errorf("when nobody holds it: %+v", last)
		}
		c.checkSameState()
		if got := contents(c.replicas[0].registry.State()); got != want {
			t.Errorf("contents %s\nthe file's are %s", got, want)
		}
	})
}

// sameTopics reports whether two results of contents have the same topics, in any order.
func sameTopics(a, b string) bool {
	split := func(s string) []string {
		parts := strings.Split(s, "] ")
		slices.Sort(parts)
		return parts
	}
	return slices.Equal(split(a), split(b))
}

// A restore ignores the producers, orphans and tombstones in the file.
func TestRestoreLeavesSessionsAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		populate(t, r)
		file := backup(t, r)
		for n := range 5 {
			register(t, session(t, r, 10+n), "topic", "")
		}
		change(t, r, fsm.Tombstone("topic", "nsqd-4:4151"))
		awaitApplied(t, r)
		before := r.registry.State()
		mustRestore(t, r, file, false)
		if after := r.registry.State(); listings(after) != listings(before) || after.Counts() != before.Counts() {
			t.Errorf("registry has %s\nbefore %s", listings(after), listings(before))
		}
	})
}

// A restore creates no ephemeral topics and channels.
func TestRestoreOfEphemeralNames(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		s := session(t, r, 1)
		register(t, s, "e#ephemeral", "channel")
		register(t, s, "topic", "x#ephemeral")
		awaitApplied(t, r)
		file := backup(t, r)
		if done := mustRestore(t, r, file, false); done != (api.Restored{Index: done.Index}) {
			t.Errorf("of what is there: %+v", done)
		}
		endSession(s)
		change(t, r, fsm.DeleteTopic(fsm.AllTopics))
		done := mustRestore(t, r, file, false)
		if got := contents(r.registry.State()); got != "topic(true)[] " || done.TopicsCreated != 1 ||
			done.ChannelsCreated != 0 {
			t.Errorf("contents %s, %+v", got, done)
		}
	})
}

// manyTopics returns a backup with n topics, of no cluster.
func manyTopics(t testing.TB, n int) []byte {
	t.Helper()
	r := openReady(t, testConfig(t))
	for i := range n {
		if _, err := r.journal.Append(fsm.CreateChannel(fmt.Sprintf("topic-%06d", i), "channel"), nil); err != nil {
			t.Fatal(err)
		}
	}
	awaitApplied(t, r)
	defer mustClose(t, r)
	return backup(t, r)
}

func TestRestoreKeepsConcurrentRegistrations(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		file := manyTopics(t, 3000)
		c := newTestCluster(t, 3, nil)
		ctx, stop := context.WithCancel(context.Background())
		defer stop()
		var storm sync.WaitGroup
		said := make([]int, len(c.replicas)) // how many topics each producer has
		for i, r := range c.replicas {
			s := session(t, r, i)
			storm.Go(func() {
				for ; ctx.Err() == nil; said[i]++ {
					if _, err := s.Register(fmt.Sprintf("live-%d-%d", i, said[i]), "channel"); err != nil {
						t.Error(err)
						return
					}
					await.Sleep(ctx, time.Millisecond)
				}
			})
		}
		for range 3 {
			mustRestore(t, c.follower(), file, true)
		}
		stop()
		storm.Wait()
		c.checkSameState()
		state := c.replicas[0].registry.State()
		for i, n := range said {
			for k := range n {
				if topic := fmt.Sprintf("live-%d-%d", i, k); !lists(state, topic, i) {
					t.Errorf("%s is missing", topic)
				}
			}
		}
		if got, want := state.Counts().Topics, 3000+said[0]+said[1]+said[2]; got != want {
			t.Errorf("%d topics, want %d", got, want)
		}
	})
}

// A restore that cannot commit returns when its context is canceled, never exceeds its window, and can be repeated.
func TestRestoreThatCannotCommit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		file := manyTopics(t, 2*restoreWindow)
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		awaitApplied(t, r)
		awaitFormat(t, r)
		disk.hangAfter(1) // The restore's first entry succeeds.
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		ended := make(chan error, 1)
		go func() {
			_, err := r.RestoreBackup(ctx, restorer, bytes.NewReader(file), true)
			ended <- err
		}()
		eventually.True(t, eventually.Soon, "a full window", func() error {
			if n := r.journal.Length(); n < restoreWindow {
				return fmt.Errorf("%d changes wait", n)
			}
			return nil
		})
		cancel()
		if err := <-ended; !errors.Is(err, api.ErrNotCommitted) {
			t.Errorf("error %v, want ErrNotCommitted", err)
		}
		if n := r.journal.Length(); n != restoreWindow {
			t.Errorf("%d changes wait, want %d", n, restoreWindow)
		}
		disk.repair()
		mustRestore(t, r, file, true)
		if got := contents(r.registry.State()); got != fileContents(t, file) {
			t.Errorf("%d bytes of contents differ from the file's", len(got))
		}
	})
}

func TestOneRestoreAtATime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		change(t, r, fsm.CreateTopic("topic"))
		file := backup(t, r)
		body, feed := io.Pipe()
		ended := make(chan error, 1)
		go func() {
			_, err := r.RestoreBackup(context.Background(), restorer, body, false)
			ended <- err
		}()
		if _, err := feed.Write(file[:10]); err != nil { // The restore has now begun.
			t.Fatal(err)
		}
		if _, err := restore(r, file, false); !errors.Is(err, api.ErrRestoring) {
			t.Errorf("a second one: %v", err)
		}
		_, err := feed.Write(file[10:])
		if err := errors.Join(err, feed.Close(), <-ended); err != nil {
			t.Error(err)
		}
		mustRestore(t, r, file, false)
		if _, err := restore(r, file[:10], false); !errors.Is(err, api.ErrBadBackup) {
			t.Error(err)
		}
		mustRestore(t, r, file, false)
	})
}

func TestRestoreWithoutALeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		file := backup(t, r)
		if err := r.raft.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if _, err := r.RestoreBackup(ctx, restorer, bytes.NewReader(file), false); !errors.Is(err, api.ErrNoLeader) {
			t.Errorf("error %v, want ErrNoLeader", err)
		}
	})
}

// A restore returns the first error, even that of its last change, and does not count the failed change.
func TestRestoreStopsAtAnError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		p := restoration{
			leadership: r.leadership,
			journal:    r.journal,
			results:    make(chan restoredChange, 1),
			inFlight:   1,
		}
		p.results <- restoredChange{fsm.CreateTopic("topic"), api.ErrClosed}
		none := func(func(fsm.Change) bool) {}
		if err := p.run(t.Context(), none); !errors.Is(err, api.ErrClosed) || p.done.Restored != (api.Restored{}) {
			t.Errorf("error %v, done %+v", err, p.done)
		}
		over, cancel := context.WithCancel(t.Context())
		cancel()
		for r, want := range map[*Replica]error{r: api.ErrNotCommitted, formingReplica(t): api.ErrNoLeader} {
			if err := (&restoration{leadership: r.leadership}).awaitNext(over); !errors.Is(err, want) {
				t.Errorf("error %v, want %v", err, want)
			}
		}
	})
}

// The result of a restore counts what was created, removed and kept.
func TestRestoreCounts(t *testing.T) {
	var p restoration
	held := fsm.ErrHeld
	for _, result := range []restoredChange{
		{fsm.CreateTopic("a"), nil},
		{fsm.CreateChannel("a", "c"), nil}, {fsm.CreateChannel("a", "d"), nil},
		{fsm.Prune("b"), nil}, {fsm.Prune("c"), nil}, {fsm.Prune("d"), nil}, {fsm.Prune("e"), held},
		{fsm.PruneChannel("b", "c"), nil}, {fsm.PruneChannel("e", "c"), held}, {fsm.PruneChannel("e", "d"), held},
	} {
		if err := p.count(result); err != nil {
			t.Error(err)
		}
	}
	want := api.Restored{
		TopicsCreated:   1,
		ChannelsCreated: 2,
		TopicsRemoved:   3,
		ChannelsRemoved: 1,
		TopicsKept:      1,
		ChannelsKept:    2,
	}
	if p.done.Restored != want {
		t.Errorf("done %+v, want %+v", p.done, want)
	}
}
