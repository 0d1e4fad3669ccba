package features

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

const (
	idleTopics = 3                // topics per nsqd
	idlePing   = 15 * time.Second // nsqio/nsq, nsqd/lookup.go
	idleWarmUp = 5 * time.Second
	idleRound  = time.Second
	clockTick  = 10 * time.Millisecond // the unit of /proc/PID/stat: USER_HZ is 100 on every Linux
	mebibyte   = 1 << 20

	// idleCheckpoint is the interval of the leader's checkpoints, the only entries that an idle
	// cluster writes.
	idleCheckpoint = 30 * time.Second
)

// BenchmarkIdle measures the CPU and memory use of three idle replicas, without clients and with
// nsqds that only send PINGs. It fails if anything but checkpoints is written to the log.
func BenchmarkIdle(b *testing.B) {
	for _, clients := range []int{0, 1000} {
		b.Run(fmt.Sprintf("clients=%d", clients), func(b *testing.B) { benchIdle(b, clients) })
	}
}

func benchIdle(b *testing.B, clients int) {
	c := benchCluster(b)
	idle := startIdle(b, c, clients)
	harness.Sleep(b.Context(), idleWarmUp)
	waitCaughtUp(b, c)
	leader := c.WaitForLeader(b)
	before, err := indexes(c)
	if err != nil {
		b.Fatal(err)
	}
	start := time.Now()
	used := make(map[*harness.Replica]usage)
	for _, r := range c.Replicas {
		used[r] = usageOf(b, r)
	}
	for b.Loop() {
		harness.Sleep(b.Context(), idleRound)
	}
	elapsed := time.Since(start)
	for _, r := range c.Replicas {
		now, role := usageOf(b, r), ""
		if r == leader {
			role = ", leads"
		}
		percent := 100 * float64(now.cpu-used[r].cpu) / float64(elapsed)
		b.Logf("%s%s: %.2f %% of one core, %.1f MiB, in %v", r.Name, role, percent, now.rss, elapsed.Round(time.Second))
		b.ReportMetric(percent, r.Name+"-cpu-%")
		b.ReportMetric(now.rss, r.Name+"-MiB")
	}
	after, err := indexes(c)
	if err != nil {
		b.Fatal(err)
	}
	b.Logf("commit and applied index of each before %v, after %v", before, after)
	for i, was := range before {
		if written := after[i][0] - was[0]; written > uint64(elapsed/idleCheckpoint)+1 {
			b.Errorf("an idle cluster has written %d entries: %v became %v", written, before, after)
		}
	}
	if err := idle(); err != nil {
		b.Error(err)
	}
}

// indexes returns the commit index and the applied index of every replica.
func indexes(c *harness.Cluster) (all [][2]uint64, err error) {
	for _, r := range c.Replicas {
		s, err := r.Status()
		if err != nil {
			return nil, err
		}
		all = append(all, [2]uint64{s.CommitIndex, s.AppliedIndex})
	}
	return all, nil
}

// startIdle connects n nsqds, spread over the replicas, which register their topics and then only
// send PINGs. stop disconnects them and returns their errors.
func startIdle(b *testing.B, c *harness.Cluster, n int) (stop func() error) {
	b.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	failed := make(chan error, n)
	stop = sync.OnceValue(func() error {
		cancel()
		wg.Wait()
		close(failed)
		var errs []error
		for err := range failed {
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
	b.Cleanup(func() { stop() })
	for i := range n {
		conn, err := idler(c.Replicas[i%len(c.Replicas)].Lookupd, i)
		if err != nil {
			b.Fatal(err)
		}
		wg.Go(func() {
			defer conn.Close()
			if err := pingLoop(ctx, conn); err != nil {
				failed <- fmt.Errorf("nsqd-%d: %w", i, err)
			}
		})
	}
	return stop
}

// idler connects one nsqd. It also sends the first PING, which marks the end of registration and is
// therefore still a change.
func idler(l *harness.Lookupd, i int) (*nsqdconn.Conn, error) {
	var registrations []string
	for topic := range idleTopics {
		registrations = append(registrations, fmt.Sprintf("topic-%d-%d c", i, topic))
	}
	conn, err := harness.Connect(l, fmt.Sprintf("nsqd-%d", i), registrations...)
	if err != nil {
		return nil, err
	}
	if err := conn.ExpectOK("PING"); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// pingLoop sends PINGs from a random offset, because real nsqds do not start at the same time.
func pingLoop(ctx context.Context, c *nsqdconn.Conn) error {
	for harness.Sleep(ctx, rand.N(idlePing)); ctx.Err() == nil; harness.Sleep(ctx, idlePing) {
		if err := c.ExpectOK("PING"); err != nil {
			return err
		}
	}
	return nil
}

// usage is the CPU time and the memory of a process.
type usage struct {
	cpu time.Duration // user and system time since the start
	rss float64       // in MiB
}

// usageOf reads /proc/PID/stat (proc_pid_stat(5)), where utime and stime are fields 14 and 15, and
// rss in pages is field 24. The name in field 2 may contain spaces, so fields are counted from its
// end.
func usageOf(b *testing.B, r *harness.Replica) usage {
	b.Helper()
	text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(r.Cmd.Process.Pid), "stat"))
	if errors.Is(err, os.ErrNotExist) && !r.HasExited() {
		b.Skip("no /proc: CPU and memory cannot be read")
	}
	if err != nil {
		b.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), ") ")
	fields := strings.Fields(rest)
	field := func(n int) int64 { // n is numbered as in the man page
		if len(fields) <= n-3 {
			b.Fatalf("read %s's stat: %s", r.Name, text)
		}
		v, err := strconv.ParseInt(fields[n-3], 10, 64)
		if err != nil {
			b.Fatal(err)
		}
		return v
	}
	return usage{
		cpu: time.Duration(field(14)+field(15)) * clockTick,
		rss: float64(field(24)) * float64(os.Getpagesize()) / mebibyte,
	}
}

// benchCluster starts three replicas with default flags and waits until they have caught up.
func benchCluster(b *testing.B) *harness.Cluster {
	b.Helper()
	harness.SkipForNsqlookupd(b)
	const n = 3
	c := &harness.Cluster{}
	for i := range n {
		c.Replicas = append(c.Replicas, harness.NewReplica(b, fmt.Sprintf("r%d", i+1)))
	}
	c.JoinAll([]string{"-bootstrap-expect", strconv.Itoa(n)})
	for _, r := range c.Replicas {
		r.Launch(b)
	}
	waitCaughtUp(b, c)
	return c
}

// waitCaughtUp waits until all replicas are ready, agree on a leader and have applied the same
// entries.
func waitCaughtUp(b *testing.B, c *harness.Cluster) {
	b.Helper()
	harness.Eventually(b, harness.ClusterTimeout, func() error {
		if _, err := c.Leader(); err != nil {
			return err
		}
		_, err := c.CaughtUp()
		return err
	})
}
