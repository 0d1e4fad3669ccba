package cluster

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

func benchOpen(b *testing.B, dir string) *Replica {
	b.Helper()
	r, err := openListening(b, configAt(b, dir))
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := r.journal.Wait(ctx, 1); err != nil {
		b.Fatal(err)
	}
	return r
}

// benchStorm registers 1,000 producers with 100 topics of one channel each, from one goroutine per nsqd, and waits
// until all changes are applied.
func benchStorm(b *testing.B, r *Replica) {
	b.Helper()
	var wg sync.WaitGroup
	for p := range 1000 {
		wg.Go(func() {
			s, err := r.OpenSession(fsm.ProducerInfo{
				RemoteAddress:    fmt.Sprintf("10.0.0.1:%d", p),
				BroadcastAddress: fmt.Sprintf("host-%d", p),
				TCPPort:          4150,
				HTTPPort:         4151,
				Version:          "1.3.0",
			}, func() {})
			if err != nil {
				b.Error(err)
				return
			}
			for t := range 100 {
				if pending, err := s.Register(fmt.Sprintf("topic-%d-%d", p, t), "channel"); pending || err != nil {
					b.Error(pending, err)
					return
				}
			}
		})
	}
	wg.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := r.journal.Wait(ctx, r.journal.Acked.Load()); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkStorm measures 100,000 REGISTERs on one replica, with its journal, Raft and disk.
func BenchmarkStorm(b *testing.B) {
	for b.Loop() {
		b.StopTimer()
		r := benchOpen(b, b.TempDir())
		b.StartTimer()
		benchStorm(b, r)
		b.StopTimer()
		if err := r.Close(); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
	}
	b.ReportMetric(100_000*float64(b.N)/b.Elapsed().Seconds(), "REGISTER/s")
}

// BenchmarkRestart measures the time from Open until the replica has caught up, with 200,000 registrations in the log,
// and with the same in a snapshot.
func BenchmarkRestart(b *testing.B) {
	for _, snapshot := range []bool{false, true} {
		b.Run(fmt.Sprintf("snapshot=%v", snapshot), func(b *testing.B) {
			dir := b.TempDir()
			r := benchOpen(b, dir)
			benchStorm(b, r)
			if snapshot {
				if err := r.raft.Snapshot().Error(); err != nil {
					b.Fatal(err)
				}
			}
			if err := r.Close(); err != nil {
				b.Fatal(err)
			}
			for b.Loop() {
				r := benchOpen(b, dir)
				b.StopTimer()
				if n := r.registry.State().Counts().Topics; n != 100_000 {
					b.Fatalf("%d topics", n)
				}
				if err := r.Close(); err != nil {
					b.Fatal(err)
				}
				b.StartTimer()
			}
		})
	}
}

// BenchmarkRegisterCommitted measures REGISTERs of one nsqd without a window, which each wait for a commit.
func BenchmarkRegisterCommitted(b *testing.B) {
	cfg := testConfig(b)
	cfg.Limits.RegisterWindow = 0
	r, err := openListening(b, cfg)
	if err != nil {
		b.Fatal(err)
	}
	waitReady(b, r)
	s, err := r.OpenSession(fsm.ProducerInfo{BroadcastAddress: "h", TCPPort: 1, HTTPPort: 2, Version: "1"}, func() {})
	if err != nil {
		b.Fatal(err)
	}
	for i := 0; b.Loop(); i++ {
		if pending, err := s.Register("topic", fmt.Sprintf("channel-%d", i%1000)); pending || err != nil {
			b.Fatal(pending, err)
		}
	}
	if err := r.Close(); err != nil {
		b.Fatal(err)
	}
}

// fill creates 200,000 registrations: 1,000 producers with 100 topics each, and one channel per topic.
func fill(b *testing.B, r *Replica) {
	b.Helper()
	for p := range 1000 {
		number, err := r.journal.Append(fsm.OpenSession(nsqd(p)), nil)
		if err != nil {
			b.Fatal(err)
		}
		for n := range 100 {
			if _, err := r.journal.Append(fsm.Register(number, fmt.Sprintf("topic-%d-%d", p, n), "channel"),
				nil); err != nil {
				b.Fatal(err)
			}
		}
	}
	eventually.True(b, 10*eventually.Soon, "all registered", func() error {
		if n := r.journal.Length(); n > 0 {
			return fmt.Errorf("%d changes wait", n)
		}
		return nil
	})
}

// BenchmarkBackup measures a backup of 200,000 registrations.
func BenchmarkBackup(b *testing.B) {
	r := openReady(b, testConfig(b))
	fill(b, r)
	for b.Loop() {
		_, write, err := r.Backup(context.Background())
		if err != nil {
			b.Fatal(err)
		}
		if err := write(io.Discard); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(len(takeBackup(b, r))), "B/file")
}

// BenchmarkRestoreBackup measures a restore of 100,000 topics with one channel each: by a follower of three empty
// replicas, and where all of them exist already.
func BenchmarkRestoreBackup(b *testing.B) {
	r := openReady(b, testConfig(b))
	fill(b, r)
	file := takeBackup(b, r)
	mustClose(b, r)
	restore := func(b *testing.B, at *Replica) {
		if _, err := restore(at, file, true); err != nil {
			b.Fatal(err)
		}
	}
	b.Run("empty", func(b *testing.B) {
		for b.Loop() {
			b.StopTimer()
			c := newBenchCluster(b)
			at := c.follower()
			b.StartTimer()
			restore(b, at)
			b.StopTimer()
			for _, r := range c.replicas {
				mustClose(b, r)
			}
			b.StartTimer()
		}
	})
	b.Run("same", func(b *testing.B) {
		c := newBenchCluster(b)
		at := c.follower()
		restore(b, at)
		for b.Loop() {
			restore(b, at)
		}
	})
}

// reportOf reports the median, the 99th percentile and the maximum of the durations.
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

// BenchmarkFailover measures the time from the closing of the leader's connections, as when its process
// dies, to the next committed change at another replica.
func BenchmarkFailover(b *testing.B) {
	c := newBenchCluster(b)
	var took []time.Duration
	for n := 0; b.Loop(); n++ {
		old := c.leader()
		other := c.follower()
		c.settle()
		start := time.Now()
		old.port.Close()
		for other.terms.Term().Leader == old.ID() || other.terms.Term().Leader == "" {
			time.Sleep(time.Millisecond)
		}
		committed(b, other, fmt.Sprintf("topic-%d", n))
		took = append(took, time.Since(start))
		mustClose(b, old)
		c.start(slices.Index(c.replicas, old), old.data.Dir)
		c.settle()
	}
	reportOf(b, took)
}

// BenchmarkHandOver measures the time from a transfer of leadership to the next committed change at the former leader.
func BenchmarkHandOver(b *testing.B) {
	c := newBenchCluster(b)
	var took []time.Duration
	for n := 0; b.Loop(); n++ {
		old := c.leader()
		c.settle()
		start := time.Now()
		old.coordinator.HandOver()
		committed(b, old, fmt.Sprintf("topic-%d", n))
		took = append(took, time.Since(start))
	}
	reportOf(b, took)
}

// BenchmarkVisible measures the time from a REGISTER at one replica until all three list it, in an idle cluster.
func BenchmarkVisible(b *testing.B) {
	c := newBenchCluster(b)
	sessions := make([]*local.Session, len(c.replicas))
	for i, r := range c.replicas {
		sessions[i] = session(b, r, i)
	}
	c.settle()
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

// BenchmarkReadLevels measures a read of each level at the leader and at a follower of an idle cluster, with one client
// and with 64.
func BenchmarkReadLevels(b *testing.B) {
	c := newBenchCluster(b)
	change(b, c.leader(), fsm.CreateTopic("topic"))
	c.settle()
	leader := c.leader()
	for _, level := range []consistency.Level{consistency.Local, consistency.Leader, consistency.Linearizable} {
		for role, r := range map[string]*Replica{"leader": leader, "follower": c.follower()} {
			for _, clients := range []int{1, 64} {
				b.Run(fmt.Sprintf("%s/at=%s/clients=%d", level, role, clients), func(b *testing.B) {
					reportOf(b, readBy(b, r, level, clients))
				})
			}
		}
	}
}

// readBy makes b.N reads by the given number of clients, and returns the duration of each.
func readBy(b *testing.B, r *Replica, level consistency.Level, clients int) []time.Duration {
	b.Helper()
	took := make([]time.Duration, b.N)
	next := make(chan int)
	var reading sync.WaitGroup
	b.ResetTimer()
	for range clients {
		reading.Go(func() {
			for i := range next {
				start := time.Now()
				if _, err := r.reads.ReadFresh(context.Background(), level, ""); err != nil {
					b.Error(err)
				}
				took[i] = time.Since(start)
			}
		})
	}
	for i := range b.N {
		next <- i
	}
	close(next)
	reading.Wait()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "reads/s")
	return took
}
