package discovery

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/ports"
)

// slowConsumer takes some time for each call.
type slowConsumer struct {
	*fakeConsumer
	each time.Duration
}

func (c slowConsumer) ConnectToNSQD(address string) error {
	responds := make(chan struct{})
	time.AfterFunc(c.each, func() { close(responds) })
	c.set(func() { c.hangs[address] = responds })
	return c.fakeConsumer.ConnectToNSQD(address)
}

func (c *fakeConsumer) expectOverlap(calls, probes int) {
	c.t.Helper()
	c.set(func() {
		if c.mostBusy != calls || c.probes != probes {
			c.t.Errorf("up to %d calls at once, and %d probes; want %d and %d", c.mostBusy, c.probes, calls, probes)
		}
	})
}

func TestCallsThatDoNotHangTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each = 2 * time.Millisecond
		r := newRig(t)
		go newConnector(r.d, slowConsumer{r.fakeConsumer, each}).run(t.Context(), r.listings)
		all, connections := numbered(500)
		r.lists(all...)
		time.Sleep(500 * each)
		r.expect(connections...)
		r.expectOverlap(1, 0)
	})
}

func TestHungNsqdsGetOneCallAndDelayNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startConnector(t)
		all, connections := numbered(400)
		release := r.hang(all[:200]...)
		r.lists(all[:200]...)
		r.lists(all...)
		time.Sleep(2 * hangTime)
		r.expect(connections[200:]...)
		r.lists(all...)
		r.expectOverlap(2, 399) // The connected nsqds need no second probe.

		time.Sleep(time.Minute)
		r.set(func() { r.mostBusy, r.probes = 0, 0 })
		release()
		time.Sleep(hangTime)
		r.expect(connections[:200]...)
		r.expectOverlap(1, 0)
	})
}

func TestNsqdsThatHangAfterTheyWereConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startConnector(t)
		all, connections := numbered(10)
		r.lists(all...)
		r.expect(connections...)
		release := r.hang(all...)
		r.set(func() { clear(r.connected) })
		r.lists(all...)
		time.Sleep(10 * time.Second)
		release()
		time.Sleep(hangTime)
		r.expect(connections...)
		r.expectOverlap(1, 9)
	})
}

// A wrapper may translate addresses that the probe cannot reach.
func TestSlowCallsDoNotWaitForProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.d.hangs = func(ctx context.Context, _ string) bool { sleep(ctx, probeTimeout); return true }
		go newConnector(r.d, slowConsumer{r.fakeConsumer, time.Second}).run(t.Context(), r.listings)
		all, connections := numbered(5)
		r.lists(all...)
		time.Sleep(5 * time.Second)
		r.expect(connections...)
		time.Sleep(time.Minute)
		for _, address := range all {
			r.expectAttempts(address, 1)
		}
	})
}

// An nsqd passes the probe and then hangs if its auth server does.
func TestCallsThatHangAfterTheProbeAreSpacedAndLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.d.hangs = func(context.Context, string) bool { return false }
		go newConnector(r.d, r.fakeConsumer).run(t.Context(), r.listings)
		all, connections := numbered(2 * maxConnecting)
		release := r.hang(all...)
		r.lists(all...)
		time.Sleep(hangTime * 7 / 2)
		r.expectOverlap(4, 0)
		time.Sleep(time.Minute)
		r.expectOverlap(maxConnecting, 0)
		release()
		r.expect(connections...)
	})
}

func TestProbe(t *testing.T) {
	l := ports.Listen()
	defer l.Close()
	accept := func(ctx context.Context) (net.Conn, <-chan bool) {
		hangs := make(chan bool, 1)
		go func() { hangs <- nsqdHangs(ctx, l.Addr().String()) }()
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		got := make([]byte, len(identify))
		if _, err := io.ReadFull(conn, got); err != nil || string(got) != identify {
			t.Fatalf("the probe sent %q: %v", got, err)
		}
		return conn, hangs
	}

	conn, hangs := accept(t.Context())
	responded := time.Now()
	if _, err := io.WriteString(conn, "\x00\x00\x00\x06\x00\x00\x00\x00OK"); err != nil {
		t.Fatal(err)
	}
	if <-hangs || time.Since(responded) < hangTime {
		t.Errorf("an nsqd that responds hangs, or passes after only %v", time.Since(responded))
	}
	if rest, err := io.ReadAll(conn); len(rest) > 0 || err != nil {
		t.Errorf("the probe ended with %q, %v", rest, err)
	}

	// A dead machine on the local network fails like this, with "no route to host" after 3 s.
	conn, hangs = accept(t.Context())
	time.Sleep(hangTime)
	conn.Close()
	if !<-hangs {
		t.Error("a slow failure does not count as a hang")
	}

	ctx, cancel := context.WithCancel(t.Context())
	began := time.Now()
	_, hangs = accept(ctx)
	cancel()
	if <-hangs; time.Since(began) >= probeTimeout {
		t.Error("a canceled probe waited for its timeout")
	}

	began = time.Now()
	if nsqdHangs(t.Context(), ports.Free()) && time.Since(began) < 2*hangTime {
		t.Error("an address that refuses connections at once hangs")
	}
}
