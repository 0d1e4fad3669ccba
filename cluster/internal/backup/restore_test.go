package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/limits"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// A restore returns the first error, even that of its last change, and does not count the failed change.
func TestRestoreStopsAtAnError(t *testing.T) {
	p := restoration{results: make(chan restoredChange, 1), inFlight: 1}
	p.results <- restoredChange{fsm.CreateTopic("topic"), api.ErrClosed}
	none := func(func(fsm.Change) bool) {}
	if err := p.run(t.Context(), none); !errors.Is(err, api.ErrClosed) || p.done.Restored != (api.Restored{}) {
		t.Errorf("error %v, done %+v", err, p.done)
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for hasLeader, want := range map[bool]error{true: api.ErrNotCommitted, false: api.ErrNoLeader} {
		stalled := restoration{hasLeader: func() bool { return hasLeader }}
		if err := stalled.awaitNext(over); !errors.Is(err, want) {
			t.Errorf("error %v, want %v", err, want)
		}
	}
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

// sentEntries is a journal.Proposer that passes the entries on, and never learns their outcome.
type sentEntries chan []byte

func (sentEntries) Changed() <-chan struct{} { return nil }

func (s sentEntries) Propose(entry []byte) func(context.Context) error {
	s <- entry
	return nil
}

// The process is paused between two changes of a restore. When it resumes, the Sender may run before
// the restore does. Neither the queued change nor the next one reaches the registry.
func TestPausedRestoreSendsNothingMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, registry := journal.New("id", 1), fsm.New()
		j.Identify("id", "r1", 1)
		p := restoration{journal: j, hasLeader: func() bool { return true }}
		err := p.run(t.Context(), func(yield func(fsm.Change) bool) {
			yield(fsm.CreateTopic("before"))
			time.Sleep(time.Minute)
			yield(fsm.CreateTopic("after"))
		})
		sent := make(sentEntries)
		go journal.NewSender(j, sent, func() journal.FormatAt { return journal.FormatAt{} }, nil).Send(t.Context())
		if _, err := registry.Apply(1, <-sent); err != nil {
			t.Fatal(err)
		}
		if topics := registry.State().TopicNames(); len(topics) > 0 || !errors.Is(err, api.ErrNotCommitted) {
			t.Errorf("the restore has created %q, and returned %v", topics, err)
		}
	})
}

func TestExceededLimits(t *testing.T) {
	const topics = 2 << 20 / fsm.TopicBytes // These alone fill the smallest memory budget.
	changes := []fsm.Change{fsm.CreateChannel("t0", "a"), fsm.CreateChannel("t0", "b")}
	for i := range topics {
		changes = append(changes, fsm.CreateTopic(fmt.Sprint("t", i)))
	}
	state, err := simulate(fsm.New().State(), slices.Values(changes), func(c restoredChange) error { return c.err })
	if err != nil {
		t.Fatal(err)
	}
	for limit, want := range map[limits.Max]string{
		{}: "",
		{Topics: topics, ChannelsPerTopic: 2, Memory: limits.NewMemory(64<<20, false)}: "",
		{Topics: topics - 1}:                 "-max-topics",
		{ChannelsPerTopic: 1}:                "2 channels of topic t0",
		{Memory: limits.NewMemory(1, false)}: "memory limit",
	} {
		got := NewRestorer(Config{Max: limit}).exceededLimits(state)
		if len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%+v: exceeded %q, want %q", limit, got, want)
		}
	}
}

func TestReplicaThatHasLeftRestoresNothing(t *testing.T) {
	r := NewRestorer(Config{Journal: journal.New("id", 1), Left: new(atomic.Bool)})
	r.Journal.Applied.Set(1)
	r.Left.Store(true)
	_, err := r.Restore(t.Context(), nil, fsm.Requester{}, strings.NewReader(""), api.RestoreOptions{})
	if !errors.Is(err, api.ErrNotReady) {
		t.Errorf("error %v", err)
	}
}
