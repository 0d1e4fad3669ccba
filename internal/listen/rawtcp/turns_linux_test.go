//go:build !race

package rawtcp

import (
	"encoding/binary"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The connections that yield are not starved by other work that always has more to do.
func TestLongWaitEarnsALongerRound(t *testing.T) {
	const clients, passTime = 40 * readsPerRound, 10 * roundTime
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := YieldingListener(plain)
	defer l.Close()
	var dialed []net.Conn
	var reads sync.WaitGroup
	for range clients {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()
		dialed = append(dialed, client)
		reads.Go(func() { server.Read(make([]byte, 2)) })
	}
	runtime.Gosched() // The readers find nothing, and wait for their turns.
	for _, client := range dialed {
		client.Write([]byte{1})
	}
	var done atomic.Bool
	go func() {
		reads.Wait()
		done.Store(true)
	}()
	passes := 0
	for ; !done.Load(); passes++ {
		for began := cpuTime(); cpuTime()-began < passTime; {
		}
		runtime.Gosched()
	}
	if limit := clients / readsPerRound / 2; passes > limit {
		t.Errorf("the last client waited for %d passes over the other work, want at most %d", passes, limit)
	}
}

func TestCrowd(t *testing.T) {
	for name, c := range map[string]struct {
		connections, commands int
		interval              time.Duration
		large                 bool
	}{
		"a mass registration":        {1000, 10000, 50 * time.Microsecond, true},
		"the smallest large crowd":   {minCrowd, minCrowd, time.Microsecond, true},
		"fewer, however busy":        {minCrowd - 1, 100000, time.Microsecond, false},
		"PINGs of 10,000 idle nsqds": {10000, 20000, 15 * time.Second / 10000, false},
	} {
		var active crowd
		counted := make([]crowdPeriod, c.connections)
		now := time.Now()
		for i := range c.commands {
			now = now.Add(c.interval)
			active.add(&counted[i%c.connections], now)
		}
		if got := active.isLarge(now); got != c.large {
			t.Errorf("%s: large is %t", name, got)
		}
		if active.isLarge(now.Add(crowdWindow)) {
			t.Errorf("%s: still large after a quiet window", name)
		}
	}
}

// An event that arrives just before the set is unmuted wakes nobody, and must be served all the same.
func TestEventAtTheEndOfACrowd(t *testing.T) {
	set, err := newEpollSet()
	if err != nil {
		t.Fatal(err)
	}
	defer set.close()
	source, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(source)
	if err := set.add(source, unix.EPOLLIN|unix.EPOLLET); err != nil {
		t.Fatal(err)
	}
	served, checks := 0, 0
	drain := func() { served += len(set.poll(make([]unix.EpollEvent, 1))) }
	serveCrowds(set, drain, func() bool {
		checks++
		if checks == 3 {
			unix.Write(source, binary.NativeEndian.AppendUint64(nil, 1))
			if n, _ := unix.EpollWait(set.outerFD, make([]unix.EpollEvent, 1), 0); n > 0 {
				t.Error("the set is not muted during a crowd")
			}
		}
		return checks < 3
	})
	if served != 1 {
		t.Errorf("%d events were served, want 1", served)
	}
}

// Closing the listener and its connections, in either order, releases every descriptor.
func TestNoDescriptorIsLeft(t *testing.T) {
	open := func() int {
		entries, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Fatal(err)
		}
		return len(entries)
	}
	use := func(listenerFirst bool) {
		var l net.Listener
		server, client := connect(t, func(plain net.Listener) net.Listener {
			l = YieldingListener(plain)
			return l
		})
		if listenerFirst {
			l.Close()
		}
		server.Close()
		client.Close()
		l.Close()
	}
	use(true) // Starts Go's network poller.
	before := open()
	use(true)
	use(false)
	if after := open(); after > before {
		t.Errorf("%d descriptors are open, and were %d", after, before)
	}
}

// A connection that has taken the last descriptor cannot be duplicated, and works without turns.
func TestConnectionWithoutASpareDescriptor(t *testing.T) {
	var l net.Listener
	connect(t, func(plain net.Listener) net.Listener {
		l = YieldingListener(plain)
		return l
	})
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	lowestFree, err := unix.Dup(0)
	if err != nil {
		t.Fatal(err)
	}
	unix.Close(lowestFree)
	var limit unix.Rlimit
	unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)
	unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: uint64(lowestFree + 1), Max: limit.Max})
	server, err := l.Accept()
	unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if _, yields := server.(*yieldingConn); yields {
		t.Fatal("the descriptor was duplicated")
	}
	client.Write([]byte("x"))
	if _, err := server.Read(make([]byte, 1)); err != nil {
		t.Error(err)
	}
}
