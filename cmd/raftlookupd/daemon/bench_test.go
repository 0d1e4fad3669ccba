//go:build unix

package daemon

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"
)

// cpuTime returns the CPU time of this process, which includes the client.
func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkRegister registers a new topic in each iteration, at a standalone replica.
func BenchmarkRegister(b *testing.B) {
	n, _ := start(b, testConfig(b, "r1")).identified(4150)
	began, i := cpuTime(b), 0
	for b.Loop() {
		i++
		n.ok(fmt.Sprintf("REGISTER t%d", i))
	}
	b.ReportMetric(float64(cpuTime(b)-began)/float64(b.N), "cpu-ns/op")
}

// BenchmarkLookup looks up one topic repeatedly over one connection.
func BenchmarkLookup(b *testing.B) {
	r := start(b, testConfig(b, "r1"))
	n, _ := r.identified(4150)
	n.ok("REGISTER greetings")
	c, err := net.Dial("tcp", r.Addresses().HTTP)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	in := bufio.NewReader(c)
	began := cpuTime(b)
	for b.Loop() {
		_, _ = io.WriteString(c, "GET /lookup?topic=greetings HTTP/1.1\r\nHost: h\r\n\r\n")
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			b.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
	}
	b.ReportMetric(float64(cpuTime(b)-began)/float64(b.N), "cpu-ns/op")
}
