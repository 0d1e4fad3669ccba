package cluster

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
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
