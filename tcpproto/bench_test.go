package tcpproto

import (
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// loopConn repeats the same input forever and discards all output.
type loopConn struct {
	scriptConn
	say string
}

func (c *loopConn) Read(p []byte) (int, error)  { return copy(p, c.say), nil }
func (c *loopConn) Write(p []byte) (int, error) { return len(p), nil }

type nullSession struct{}

func (nullSession) Register(string, string) (bool, error)   { return false, nil }
func (nullSession) Unregister(string, string) (bool, error) { return false, nil }
func (nullSession) Ping()                                   {}
func (nullSession) Close()                                  {}
func (nullSession) Detach()                                 {}

func nullOpen(fsm.ProducerInfo, func(), func() time.Duration) (Session, error) {
	return nullSession{}, nil
}

func TestAllocations(t *testing.T) {
	for say, want := range map[string]float64{
		"PING\n":                0,
		"REGISTER topic\n":      1,
		"REGISTER topic chan\n": 2,
	} {
		c := newConn(New(Config{}), &loopConn{say: say})
		c.session = nullSession{}
		got := testing.AllocsPerRun(1000, func() {
			if err := c.step(); err != nil {
				t.Fatal(err)
			}
		})
		if got > want {
			t.Errorf("%q: %v allocations, want %v", say, got, want)
		}
	}
}

// No memory is allocated for an announced body before it arrives.
func TestAnnouncedBodyIsNotAllocated(t *testing.T) {
	const runs = 200
	data := []byte(magicV1 + sized(65536, "{"))
	s := New(Config{})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range runs {
		newConn(s, newScript(data, len(data))).run()
	}
	runtime.ReadMemStats(&after)
	if per := (after.TotalAlloc - before.TotalAlloc) / runs; per > 8192 {
		t.Errorf("%d bytes allocated for a connection that announced 65536 bytes and sent one", per)
	}
}

func BenchmarkPing(b *testing.B)     { benchmarkCommand(b, "PING\n") }
func BenchmarkRegister(b *testing.B) { benchmarkCommand(b, "REGISTER some_topic some_channel\n") }

// benchmarkCommand measures round trips over loopback.
func benchmarkCommand(b *testing.B, command string) {
	_, addr := start(b, Config{Open: nullOpen})
	nc := dialIdentified(b, addr)
	line, response := []byte(command), make([]byte, 6)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := nc.Write(line); err != nil {
			b.Fatal(err)
		}
		if _, err := io.ReadFull(nc, response); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkIdleConnection reports the heap and stack usage of an identified, idle connection,
// including the client side in this process.
func BenchmarkIdleConnection(b *testing.B) {
	const n = 1000
	for b.Loop() {
		_, addr := start(b, Config{Open: nullOpen})
		before := inUse()
		for range n {
			dialIdentified(b, addr)
		}
		b.ReportMetric(float64(inUse()-before)/n, "B/conn")
	}
}

func inUse() int64 {
	runtime.GC()
	runtime.GC() // the second call shrinks stacks and sweeps
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}
