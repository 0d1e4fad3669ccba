package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/proposals"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/tuning"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

func TestCloseIsIdempotent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				if err := r.Close(); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		mustClose(t, r)
	})
}

// Close commits all acknowledged changes, even if there are more than may be in flight at once.
func TestCloseFlushesAcknowledgedChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const many = (journal.MaxInFlight + 2) * journal.MaxBatchChanges
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		awaitApplied(t, r)
		disk.hang()
		for i := range many {
			r.journal.Ack(mustAppend(t, r.journal, topicChange(i), nil))
		}
		closed := make(chan error)
		go func() { closed <- r.Close() }()
		disk.repair()
		if err := <-closed; err != nil {
			t.Fatal(err)
		}
		if n := read(t, openReady(t, cfg)).Counts().Topics; n != many {
			t.Fatalf("%d changes were acknowledged, %d are there", many, n)
		}
	})
}

func TestCallsAfterClose(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		s := session(t, r, 1)
		mustClose(t, r)
		if _, err := r.OpenSession(nsqd(2), func() {}); !errors.Is(err, api.ErrClosed) {
			t.Errorf("OpenSession: %v", err)
		}
		if _, err := s.Register("topic", ""); !errors.Is(err, api.ErrClosed) {
			t.Errorf("Register: %v", err)
		}
		if err := r.Change(context.Background(), fsm.CreateTopic("topic")); !errors.Is(err, api.ErrClosed) {
			t.Errorf("Change: %v", err)
		}
		s.Ping()
		endSession(s)
		if ok, reason := r.Ready(); ok || reason != "is stopping" {
			t.Errorf("ready %v, reason %q", ok, reason)
		}
		read(t, r)
		_ = r.Status(t.Context())
	})
}

// Close returns even if the disk hangs.
func TestCloseWhenTheLogHangs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r, err := openListening(t, cfg)
		if err != nil {
			t.Fatal(err)
		}
		waitReady(t, r)
		s := session(t, r, 1)
		awaitApplied(t, r)
		disk.hang()
		register(t, s, "topic", "")
		ended := make(chan error)
		go func() { ended <- r.Close() }()
		select {
		case err := <-ended:
			if err == nil {
				t.Error("Close says nothing of it")
			}
		case <-time.After(reads.ReadWait + proposals.EnqueueWait + journal.BatchWait + closeWait + eventually.Soon):
			t.Fatal("Close hangs")
		}
		disk.repair()
		time.Sleep(drainTime) // The bubble fails the test if a goroutine is left.
		if err := r.stores.Close(); err != nil {
			t.Error(err)
		}
	})
}

// Close returns while clients send changes. It leaves no goroutine behind, and no client hangs.
func TestCloseUnderLoad(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for range 5 {
			r := openReady(t, testConfig(t))
			var clients sync.WaitGroup
			for n := range 8 {
				clients.Go(func() {
					s, err := r.OpenSession(nsqd(n), func() {})
					for i := 0; err == nil; i++ {
						time.Sleep(time.Duration(i%2) * time.Millisecond)
						_, err = s.Register(fmt.Sprintf("topic-%d", i%100), "")
						if err == nil {
							err = r.Change(context.Background(), fsm.CreateTopic(fmt.Sprintf("topic-%d-%d", n, i)))
						}
					}
					if _, ok := errors.AsType[*api.Error](err); !ok {
						t.Errorf("a client got %v", err)
					}
				})
			}
			eventually.True(t, eventually.Soon, "load", func() error {
				if n := r.registry.State().Counts().Topics; n < 50 {
					return fmt.Errorf("%d topics", n)
				}
				return nil
			})
			mustClose(t, r)
			clients.Wait()
		}
	})
}

// An Open that fails half-way releases everything that it has acquired.
func TestFailedOpenReleasesEverything(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := configAt(t, storagetest.New(t))
		broken := cfg
		broken.DataPath = trees.Copy(t, cfg.DataPath)
		storagetest.RewriteLog(t, broken.DataPath, func(raw []byte) []byte { return raw[:100] })
		for range 3 {
			checkOpenRejects(t, broken)
		}
		d, err := storage.OpenDataPath(broken.DataPath, "r1", false)
		if err != nil {
			t.Fatalf("still locked: %v", err)
		}
		d.Close()
	})
}

type noListener struct{ net.Listener }

func TestOpenValidates(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		whole := testConfig(t)
		whole.Listener = noListener{}
		if err := whole.Validate(); err != nil {
			t.Fatal(err)
		}
		_, err := Open(Config{Limits: Limits{RegisterWindow: -1}, Settings: tuning.Settings{TombstoneLifetime: -1}})
		if err == nil {
			t.Fatal("took nothing for a configuration")
		}
		for name, alter := range map[string]func(*Config){
			"name":               func(c *Config) { c.Name = "" },
			"data path":          func(c *Config) { c.DataPath = "" },
			"commit timeout":     func(c *Config) { c.CommitTimeout = 0 },
			"replica grace":      func(c *Config) { c.ReplicaGrace = -1 },
			"isolation timeout":  func(c *Config) { c.IsolationTimeout = 0 },
			"raft timeout":       func(c *Config) { c.RaftTimeout = 0 },
			"inactive timeout":   func(c *Config) { c.InactiveTimeout = 0 },
			"register window":    func(c *Config) { c.Limits.RegisterWindow = -1 },
			"tombstone lifetime": func(c *Config) { c.TombstoneLifetime = -1 },
			"logger":             func(c *Config) { c.Logger = nil },
		} {
			c := whole
			alter(&c)
			if one := c.Validate(); one == nil || !strings.Contains(one.Error(), name) ||
				!strings.Contains(err.Error(), name) {
				t.Errorf("without %s: %v; of all: %v", name, one, err)
			}
		}
	})
}
