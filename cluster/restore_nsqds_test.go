package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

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

// A replica that receives the restore within a Raft snapshot never applies the request to resync.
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

// A preview changes nothing and predicts the restore, which names what it removes, ignores the
// limits, and reports them.
func TestPreviewPredictsTheRestore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		source := registryOf(t, fsm.CreateChannel("a", "c1"), fsm.CreateChannel("a", "c2"), fsm.CreateChannel("a", "c3"),
			fsm.CreateTopic("b"), fsm.CreateTopic("c"))
		file := backupFile(t, headerFor(source), bodyOf(t, source))
		cfg := testConfig(t)
		cfg.Limits.Topics = 3
		cfg.Limits.ChannelsPerTopic = 2
		r := openReady(t, cfg)
		register(t, session(t, r, 1), "live", "held")
		change(t, r, fsm.CreateChannel("live", "free"))
		change(t, r, fsm.CreateChannel("typo", "c"))

		if _, err := r.PreviewRestore(t.Context(), bytes.NewReader(file), false); !errors.Is(err, api.ErrForeignBackup) {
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
