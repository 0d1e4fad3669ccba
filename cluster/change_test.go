package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestChangeWithoutALeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		if err := r.raft.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if err := r.Change(ctx, fsm.CreateTopic("topic")); !errors.Is(err, api.ErrNoLeader) {
			t.Errorf("error %v, want ErrNoLeader", err)
		}
		if ok, reason := r.Ready(); ok || reason != "is stopping" {
			t.Errorf("ready %v, reason %q", ok, reason)
		}
	})
}

// A read whose context is canceled returns immediately, even though the disk hangs. A write does not, because a
// client that has only half-closed its connection cancels the context too.
func TestCanceledReadsDoNotWait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		s := session(t, r, 1)
		awaitApplied(t, r)
		disk.hang()
		register(t, s, "topic", "")

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		start := time.Now()
		if _, err := r.Read(ctx, ""); err != nil {
			t.Errorf("Read: %v", err)
		}
		if _, _, err := r.Fingerprint(ctx, r.registry.Head().Index()+2); !errors.Is(err, api.ErrNotReached) {
			t.Errorf("Fingerprint: %v, want ErrNotReached", err)
		}
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the calls have waited %s", waited)
		}
		disk.repair()
		awaitContents(t, r, "topic(true)[] ")
	})
}

// An old data path may hold the record of a dead server that reported no format.
func TestStoredPeerDoesNotHoldTheFormatBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := storagetest.New(t)
		entries, id := storagetest.Entries(t, dir), identityOf(t, dir).ID
		last := entries[len(entries)-1]
		storagetest.Store(t, dir, raft.Log{
			Index: last.Index + 1,
			Term:  last.Term,
			Type:  raft.LogConfiguration,
			Data: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{
				{ID: raft.ServerID(id), Address: raft.ServerAddress(id)},
				{ID: "absent", Address: "absent", Suffrage: raft.Nonvoter},
			}}),
		})
		table := fmt.Appendf(nil, `{"format":1,"cluster_id":%q,"peers":[{"id":"absent","incarnation":1}]}`,
			identityOf(t, dir).Cluster)
		if err := os.WriteFile(filepath.Join(dir, storage.PeersFile), table, 0o600); err != nil {
			t.Fatal(err)
		}
		r := open(t, configAt(t, dir))
		waitReady(t, r)
		if err := r.Change(t.Context(), fsm.Drain("nsqd:4151", "")); !errors.Is(err, fsm.ErrNodeUnknown) {
			t.Errorf("a drain: %v", err)
		}
	})
}
