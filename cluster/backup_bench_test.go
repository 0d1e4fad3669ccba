package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// fill creates 200,000 registrations on a replica: 1,000 producers, each with 100 topics of one channel.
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
	b.ReportMetric(float64(len(backup(b, r))), "B/file")
}

// BenchmarkRestoreBackup measures a restore of 100,000 topics with one channel each: by a follower of three empty
// replicas, and where all of them exist already.
func BenchmarkRestoreBackup(b *testing.B) {
	r := openReady(b, testConfig(b))
	fill(b, r)
	file := backup(b, r)
	mustClose(b, r)
	restore := func(b *testing.B, at *Replica) {
		if _, err := at.RestoreBackup(context.Background(), fsm.Requester{}, bytes.NewReader(file), true); err != nil {
			b.Fatal(err)
		}
	}
	b.Run("empty", func(b *testing.B) {
		for b.Loop() {
			b.StopTimer()
			c := newTestCluster(b, 3, nil)
			at := c.follower()
			b.StartTimer()
			restore(b, at)
			b.StopTimer()
			for i := range c.replicas {
				c.stop(i)
			}
			b.StartTimer()
		}
	})
	b.Run("same", func(b *testing.B) {
		c := newTestCluster(b, 3, nil)
		at := c.follower()
		restore(b, at)
		for b.Loop() {
			restore(b, at)
		}
	})
}
