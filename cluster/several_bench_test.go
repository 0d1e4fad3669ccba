package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// report reports the median, the 99th percentile and the maximum of the durations.
func reportOf(b *testing.B, took []time.Duration) {
	b.Helper()
	slices.Sort(took)
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	b.ReportMetric(ms(took[len(took)/2]), "p50-ms")
	b.ReportMetric(ms(took[len(took)*99/100]), "p99-ms")
	b.ReportMetric(ms(took[len(took)-1]), "worst-ms")
}

// committed repeats a change at a replica until it is committed.
func committed(b *testing.B, r *Replica, topic string) {
	b.Helper()
	for r.Change(context.Background(), fsm.CreateTopic(topic)) != nil {
		continue
	}
}

// BenchmarkFailover measures the time from the loss of the leader to the next committed change at another replica.
func BenchmarkFailover(b *testing.B) {
	c := newTestCluster(b, 3, nil)
	var took []time.Duration
	for n := 0; b.Loop(); n++ {
		old := c.leader()
		other := c.follower()
		c.checkSameState()
		start := time.Now()
		c.cutOff(old)
		for other.leadership.Term().Leader == old.ID() || other.leadership.Term().Leader == "" {
			time.Sleep(time.Millisecond)
		}
		committed(b, other, fmt.Sprintf("topic-%d", n))
		took = append(took, time.Since(start))
		c.heal()
		c.leader()
		c.checkSameState()
	}
	reportOf(b, took)
}

// BenchmarkHandOver measures the time from a transfer of leadership to the next committed change at the former leader.
func BenchmarkHandOver(b *testing.B) {
	c := newTestCluster(b, 3, nil)
	var took []time.Duration
	for n := 0; b.Loop(); n++ {
		old := c.leader()
		c.checkSameState()
		start := time.Now()
		old.leader.HandOver()
		committed(b, old, fmt.Sprintf("topic-%d", n))
		took = append(took, time.Since(start))
	}
	reportOf(b, took)
}

// BenchmarkVisible measures the time from a REGISTER at one replica until all three list it, in an idle cluster.
func BenchmarkVisible(b *testing.B) {
	c := newTestCluster(b, 3, nil)
	sessions := make([]*journal.Session, len(c.replicas))
	for i, r := range c.replicas {
		sessions[i] = session(b, r, i)
	}
	c.checkSameState()
	var took []time.Duration
	for n := 0; b.Loop(); n++ {
		i := n % len(sessions)
		topic := fmt.Sprintf("topic-%d", n)
		start := time.Now()
		register(b, sessions[i], topic, "")
		for _, r := range c.replicas {
			for !lists(r.registry.State(), topic, i) {
				time.Sleep(50 * time.Microsecond)
			}
		}
		took = append(took, time.Since(start))
		time.Sleep(10 * time.Millisecond)
	}
	reportOf(b, took)
}
