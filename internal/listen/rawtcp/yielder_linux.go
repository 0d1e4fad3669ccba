//go:build !race

package rawtcp

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// yielder lets the sockets in Go's network poller go first. Only one goroutine may use it.
type yielder struct {
	// A byte that is written to this pipe is reported after every socket that was ready before it.
	reader, writer *os.File
	rawReader      syscall.RawConn
	// lastWait is how long the last yield took.
	lastWait time.Duration
}

func newYielder() (*yielder, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	rawReader, err := reader.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, reader.Close(), writer.Close())
	}
	return &yielder{reader: reader, writer: writer, rawReader: rawReader}, nil
}

// yield lets the other sockets go first, and returns the CPU time that they took. Reading that clock costs about 5%
// of the throughput, so yield measures only after a long wait, and otherwise returns 0.
func (y *yielder) yield() time.Duration {
	clock := cpuTime
	if y.lastWait < roundTime {
		clock = func() time.Duration { return 0 }
	}
	began, before := time.Now(), clock()
	y.awaitPoller()
	runtime.Gosched()
	y.lastWait = time.Since(began)
	return clock() - before
}

// awaitPoller returns once the network poller has reported every socket that is ready now.
func (y *yielder) awaitPoller() {
	var marker [1]byte
	sent := false
	_ = y.rawReader.Read(func(fd uintptr) (done bool) {
		if sent {
			_, err := syscall.Read(int(fd), marker[:])
			return err != syscall.EAGAIN
		}
		_, err := y.writer.Write(marker[:])
		sent = true
		return err != nil
	})
}

func (y *yielder) close() { _, _ = y.reader.Close(), y.writer.Close() }

// cpuTime returns the CPU time that the process has used.
func cpuTime() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used) // Every kernel that Go supports has this clock.
	return time.Duration(used.Nano())
}
