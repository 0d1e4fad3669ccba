//go:build unix

package httpapi

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// BenchmarkWatchOthers runs 1,000 streams of 1,000 topics each, while an unrelated topic changes 50
// times a second. It reports the CPU time per change and the memory per stream.
func BenchmarkWatchOthers(b *testing.B) {
	const streams, topics, every = 1000, 1000, 20 * time.Millisecond
	f := newFakeReplica(b)
	var query strings.Builder
	for i := range topics {
		name := fmt.Sprintf("orders.%04d", i)
		f.apply(b, fsm.CreateTopic(name))
		fmt.Fprintf(&query, "topic=%s&", name)
	}
	s := startServer(b, Config{Replica: f})
	b.Cleanup(s.shut)
	before := memory()
	for range streams {
		c, err := net.Dial("tcp", s.addr)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = c.Close() })
		if _, err := fmt.Fprintf(c, "GET /watch?%s HTTP/1.1\r\nHost: h\r\n\r\n", query.String()); err != nil {
			b.Fatal(err)
		}
		for lines := bufio.NewScanner(c); lines.Scan() && lines.Text() != "event: ready"; {
			runtime.Gosched()
		}
	}
	kept, cpu := memory()-before, processorTime(b)
	changes := 0
	for ; b.Loop(); changes++ {
		f.apply(b, fsm.CreateTopic(fmt.Sprint("other", changes)))
		time.Sleep(every)
	}
	b.ReportMetric(float64((processorTime(b)-cpu).Microseconds())/float64(changes), "cpu-µs/change")
	b.ReportMetric(float64(kept)/streams, "B/stream")
}

// BenchmarkWatchRollout replaces the 200 instances of a service, 20 a second. Each instance has an
// ephemeral channel of its own. It reports the bytes that one reader of the topic is sent.
func BenchmarkWatchRollout(b *testing.B) {
	const instances, every = 200, 25 * time.Millisecond
	f := newFakeReplica(b)
	addChannels(b, f, "flush", instances)
	s := startServer(b, Config{Replica: f})
	b.Cleanup(s.shut)
	c, err := net.Dial("tcp", s.addr)
	if err == nil {
		_, err = io.WriteString(c, "GET /watch?topic=flush HTTP/1.1\r\nHost: h\r\n\r\n")
	}
	if err != nil {
		b.Fatal(err)
	}
	received := make(chan int64)
	go func() {
		n, _ := io.Copy(io.Discard, c)
		received <- n
	}()
	replaced := 0
	for b.Loop() {
		for range instances {
			f.apply(b, fsm.CreateChannel("flush", instanceChannel(instances+replaced)))
			time.Sleep(every)
			f.apply(b, fsm.DeleteChannel("flush", instanceChannel(replaced)))
			time.Sleep(every)
			replaced++
		}
	}
	time.Sleep(maxPause) // The last changes may be held back.
	_ = c.Close()
	b.ReportMetric(float64(<-received)/float64(b.N), "sent-B/rollout")
}

// processorTime returns the CPU time that this process has used.
func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
