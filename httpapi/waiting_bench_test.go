package httpapi

import (
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// BenchmarkWaiting has many clients wait for a topic to change, each on its own connection. It
// reports the memory per client, and the time from the change to the last response.
func BenchmarkWaiting(b *testing.B) {
	const clients = 5000
	for range b.N {
		b.StopTimer()
		f := newFakeReplica(b)
		f.apply(b, fsm.CreateTopic("t"))
		s := startServer(b, Config{Replica: f})
		before := memory()
		conns := make([]net.Conn, clients)
		for i := range conns {
			c, err := net.Dial("tcp", s.addr)
			if err != nil {
				b.Fatal(err)
			}
			conns[i] = c
			if _, err := io.WriteString(c,
				"GET /lookup?topic=t&index=2&wait=10m HTTP/1.1\r\nHost: h\r\nUser-Agent: bench\r\n\r\n"); err != nil {
				b.Fatal(err)
			}
		}
		for f.registry.Watchers() < clients {
			runtime.Gosched()
		}
		b.ReportMetric(float64(memory()-before)/clients, "B/waiting")
		b.StartTimer()
		start := time.Now()
		f.apply(b, fsm.CreateChannel("t", "c"))
		reply := make([]byte, 1<<10)
		var first time.Duration
		for i, c := range conns {
			if _, err := c.Read(reply); err != nil {
				b.Fatal(err)
			}
			if i == 0 {
				first = time.Since(start)
			}
		}
		b.ReportMetric(float64(first.Microseconds())/1000, "first-ms")
		b.ReportMetric(float64(time.Since(start).Microseconds())/1000, "last-ms")
		b.StopTimer()
		for _, c := range conns {
			_ = c.Close()
		}
		s.shut()
	}
}

// memory returns the bytes of heap and stacks in use.
func memory() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse + m.StackInuse
}
