package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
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
