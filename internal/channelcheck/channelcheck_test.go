package channelcheck

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

func TestCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var counted counters.Set
		var mu sync.Mutex // guards nsqds
		nsqds := map[netip.Addr]string{
			netip.MustParseAddr("10.0.0.1"): "a:4151",
			netip.MustParseAddr("10.0.0.2"): "b:4151",
			netip.MustParseAddr("10.0.0.3"): "c:4151",
		}
		c := New(Config{
			Nsqds:    func() map[netip.Addr]string { mu.Lock(); defer mu.Unlock(); return maps.Clone(nsqds) },
			Logger:   slog.New(slog.NewTextHandler(&log, nil)),
			Counters: &counted,
		})
		ctx, stop := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer stop()
		go func() { _ = c.Run(ctx) }()
		expect := func(lacking, warnings int) {
			t.Helper()
			synctest.Sleep(2 * followTime)
			if got := c.Lacking(); got != lacking || strings.Count(log.String(), "level=WARN") != warnings {
				t.Errorf("%d lack channels, want %d; and %d warnings:\n%s", got, lacking, warnings, log.String())
			}
		}
		c.Redirected("[::ffff:10.0.0.1]:1") // never follows the redirect
		c.Redirected("10.0.0.2:1")
		c.Served("10.0.0.2:2") // follows the redirect
		c.Redirected("10.0.0.3:1")
		c.Rejected("10.0.0.3:2")   // follows the redirect, and is denied
		c.Redirected("10.0.0.9:1") // is not an nsqd
		expect(2, 2)
		c.Redirected("10.0.0.1:3") // A repeated failure is counted, but not logged again.
		expect(2, 2)
		c.Served("10.0.0.1:4") // The nsqd was restarted with the CA.
		mu.Lock()
		delete(nsqds, netip.MustParseAddr("10.0.0.3"))
		mu.Unlock()
		expect(0, 2)
		c.Redirected("10.0.0.1:5") // The nsqd was restarted without the CA.
		expect(1, 3)
		var got []string
		for _, v := range counted.List() {
			got = append(got, fmt.Sprint(v.Values[0], "=", v.Count))
		}
		if want := "permission=1 tls=3"; strings.Join(got, " ") != want {
			t.Errorf("counted %s, want %s", got, want)
		}
	})
}

func TestRedirectToASharedNameIsNotReported(t *testing.T) {
	var log bytes.Buffer
	c := New(Config{
		Nsqds: func() map[netip.Addr]string {
			return map[netip.Addr]string{
				netip.MustParseAddr("10.0.0.1"): "redirected:4151",
				netip.MustParseAddr("10.0.0.2"): "rejected:4151",
			}
		},
		Logger:     slog.New(slog.NewTextHandler(&log, nil)),
		Counters:   new(counters.Set),
		SharedName: func() bool { return true },
	})
	c.Redirected("10.0.0.1:1")
	c.Rejected("10.0.0.2:1")
	c.check(time.Now().Add(followTime))
	if c.Lacking() != 1 || !strings.Contains(log.String(), "rejected:4151") {
		t.Errorf("want only the rejected nsqd to be reported:\n%s", log.String())
	}
}

func TestNoCheck(t *testing.T) {
	var c *Check
	c.Served("10.0.0.1:1")
	if c.Lacking() != 0 {
		t.Error("Lacking is not 0")
	}
}

func TestManyAddressesTakeNoMemory(t *testing.T) {
	c := New(Config{})
	for i := range uint32(2 * maxAsked) {
		c.Redirected(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 1).String())
	}
	if len(c.asked) > maxAsked {
		t.Errorf("%d addresses are kept", len(c.asked))
	}
}
