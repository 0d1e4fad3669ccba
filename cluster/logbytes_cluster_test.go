package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// Followers that were cut off or stopped catch up, though the log is bounded in bytes.
func TestFollowersBearAShortLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		bounds := storage.LogLimits{Snapshot: 256 << 10, Trailing: 1 << 20}
		c := newTestCluster(t, 3, nil)
		for _, r := range c.replicas {
			limitLog(r, bounds)
		}
		n := 0
		write := func(count int) {
			leader := c.leader()
			for range count {
				n++
				s, err := leader.OpenSession(largeNsqd(n), func() {})
				if err != nil { // it leads no more, or is behind
					time.Sleep(50 * time.Millisecond)
					leader = c.leader()
					continue
				}
				_, _ = s.Register("topic", "")
				endSession(s)
				time.Sleep(5 * time.Millisecond)
			}
		}
		for range 2 {
			f := c.follower()
			c.cutOff(f)
			write(40)
			c.heal()
			write(10)
			at := c.index(c.follower())
			c.stop(at)
			write(40)
			limitLog(c.start(at), bounds)
			write(10)
		}
		c.ready()
		c.checkSameState()
		sent := strings.Count(c.log.String(), "Installed remote snapshot")
		for _, r := range c.replicas {
			eventually.True(t, eventually.Soon, "a short log", func() error {
				first, err := r.stores.Log.FirstIndex()
				if err == nil && first < uint64(n)/4 { // an entry may have two of them
					err = fmt.Errorf("the log of %s begins at %d", r.Name(), first)
				}
				return err
			})
		}
		if sent == 0 {
			t.Error("the log reached back far enough for every follower")
		}
	})
}
