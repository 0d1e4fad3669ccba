package cluster

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// olderFormat is the newest log format that the previous release supports.
const olderFormat = duties.KnownFormat - 1

// formatWhile returns a Config.format that advertises olderFormat while old is true.
func formatWhile(old *atomic.Bool) func() uint64 {
	return func() uint64 {
		if old.Load() {
			return olderFormat
		}
		return duties.KnownFormat
	}
}

func TestFormatRisesOnceAllReplicasSupportIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var old atomic.Bool
		old.Store(true)
		c := newTestCluster(t, 3, func(i int, cfg *Config) {
			if i == 2 {
				cfg.format = formatWhile(&old)
			}
		})
		c.checkSameState()
		leading := c.leader()
		if plainraft.BecomesTrue(3*duties.RaiseEvery, func() bool {
			return leading.registry.State().Format() > olderFormat
		}) {
			t.Fatal("it rose with a replica that does not know it")
		}
		err := leading.Change(t.Context(), fsm.Drain("nsqd:4151", ""))
		if !errors.Is(err, api.ErrRefused) || !strings.Contains(err.Error(), "upgrade every replica first") {
			t.Errorf("a drain before the format is in force: %v", err)
		}
		old.Store(false)
		c.stop(2)
		c.start(2)
		eventually.True(t, eventually.Soon, "the format is in force everywhere", func() error {
			for _, r := range c.running() {
				if s := r.Status(t.Context()); s.Registry.EntryFormat != duties.KnownFormat {
					return fmt.Errorf("%s has %d", s.Name, s.Registry.EntryFormat)
				}
			}
			return nil
		})
		if err := c.leader().Change(t.Context(), fsm.Drain("nsqd:4151", "")); !errors.Is(err, fsm.ErrNodeUnknown) {
			t.Errorf("a drain afterwards: %v", err)
		}
		for _, m := range c.leader().Status(t.Context()).Members {
			if m.EntryFormat != duties.KnownFormat {
				t.Errorf("%s knows format %d", m.Name, m.EntryFormat)
			}
		}
	})
}

// A new replica that does not support the cluster's log format is not added, and both sides report why.
func TestReplicaThatLacksTheFormatIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 1, nil)
		eventually.True(t, eventually.Soon, "the format is in force", func() error {
			if c.leader().registry.State().Format() < duties.KnownFormat {
				return errors.New("it is not")
			}
			return nil
		})
		c.replicas = append(c.replicas, nil)
		c.alter = func(_ int, cfg *Config) {
			joining(cfg)
			cfg.format = func() uint64 { return olderFormat }
		}
		newcomer := c.start(1)
		c.log.AwaitLine(t, "refused a replica", newcomer.ID(), "upgrade it")
		if c.role(newcomer.ID()) != "none" {
			t.Error("it was taken in")
		}
		eventually.True(t, eventually.Soon, "it knows what it waits for", func() error {
			if why := newcomer.Status(t.Context()).WaitingFor; !strings.Contains(why, "upgrade it") {
				return errors.New(why)
			}
			return nil
		})
	})
}

// An old reader prevents a format upgrade just as a voter does, because it would stop at an entry
// in a format that it does not support.
func TestOldReaderHoldsTheFormatBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var voterIsOld, readerIsOld atomic.Bool
		voterIsOld.Store(true)
		readerIsOld.Store(true)
		c := newTestCluster(t, 1, func(_ int, cfg *Config) { cfg.format = formatWhile(&voterIsOld) })
		c.replicas = append(c.replicas, nil)
		c.alter = func(i int, cfg *Config) {
			cfg.format = formatWhile(&voterIsOld)
			if i == 1 {
				joining(cfg)
				cfg.Reader, cfg.format = true, formatWhile(&readerIsOld)
			}
		}
		reader := c.start(1)
		c.awaitRole(reader.ID(), "reader")
		voterIsOld.Store(false)
		c.stop(0)
		c.start(0)
		waitReady(t, c.replicas[0])
		if plainraft.BecomesTrue(3*duties.RaiseEvery, func() bool {
			return c.replicas[0].registry.State().Format() > olderFormat
		}) {
			t.Fatal("it rose with a reader that does not know it")
		}
		readerIsOld.Store(false)
		c.stop(1)
		c.start(1)
		eventually.True(t, eventually.Soon, "the format is in force", func() error {
			for _, r := range c.running() {
				if format := r.registry.State().Format(); format != duties.KnownFormat {
					return fmt.Errorf("%s has %d", r.Name(), format)
				}
			}
			return nil
		})
	})
}
