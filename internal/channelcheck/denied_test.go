package channelcheck

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
)

type idleSession struct{ Session }

func (idleSession) Close()  {}
func (idleSession) Detach() {}

func TestDeniedNsqds(t *testing.T) {
	var log bytes.Buffer
	behindBalancer := false
	c := New(Config{
		Logger:     slog.New(slog.NewTextHandler(&log, nil)),
		SharedName: func() bool { return behindBalancer },
		IsDenied:   func(_ context.Context, from netip.Addr) bool { return from.Is6() },
	})
	connect := func(hostname string, port int, from string) Session {
		info := Nsqd{Name: fmt.Sprint(hostname, ":", port), Hostname: hostname, RemoteAddress: from}
		return c.Track(info, idleSession{})
	}
	want := func(step, denied string) {
		t.Helper()
		c.checkDenied(t.Context())
		if got := strings.Join(c.Denied(), ", "); got != denied {
			t.Errorf("%s: got %q, want %q", step, got, denied)
		}
	}
	connect("n0", 4150, "[::ffff:10.0.0.5]:1")
	want("an nsqd that may read", "")
	const one = "n1:4150 (connected from 2001:db8::5)"
	first := connect("n1", 4150, "[2001:db8::5]:1")
	want("an nsqd that may not", one)
	second := connect("n1", 4250, "[2001:db8::5]:2")
	want("two nsqds on one machine", one+", n1:4250 (connected from 2001:db8::5)")
	if n := strings.Count(log.String(), one); n != 1 {
		t.Errorf("%d warnings about one nsqd:\n%s", n, log.String())
	}
	second.Detach()
	other := connect("n2", 4150, "[2001:db8::5]:3")
	want("two machines behind a proxy", "")
	other.Close()
	behindBalancer = true
	want("a shared broadcast address", "")
	behindBalancer = false
	want("the first nsqd alone", one)
	first.Close()
	want("no nsqd is left", "")
}
