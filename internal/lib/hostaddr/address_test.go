package hostaddr

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func ips(texts ...string) []netip.Addr {
	var all []netip.Addr
	for _, text := range texts {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

func TestChosenAddress(t *testing.T) {
	for name, c := range map[string]struct {
		facts AddressFacts
		want  string
	}{
		"nothing is known": {AddressFacts{}, "127.0.0.1"},
		// The first -join address is this machine's own name, which resolves locally to 127.0.1.1.
		"on the way to others": {AddressFacts{
			ToOthers: ips("127.0.0.1", "10.0.0.1"),
			Hostname: ips("10.9.9.9"),
		}, "10.0.0.1"},
		"IPv6": {AddressFacts{ToOthers: ips("::1", "fe80::1", "fd00::1")}, "fd00::1"},
		"one host": {AddressFacts{
			OneHost:  true,
			ToOthers: ips("127.0.0.1"),
			Hostname: ips("10.0.0.1"),
		}, "127.0.0.1"},
		"one host by IPv6": {AddressFacts{OneHost: true, ToOthers: ips("::1")}, "::1"},
		"only its own name": {AddressFacts{
			ToOthers: ips("127.0.0.1"),
			Hostname: ips("127.0.1.1"),
			Routed:   ips("10.0.0.1"),
		}, "10.0.0.1"},
		"no others, a good name": {AddressFacts{Hostname: ips("10.0.0.1"), Routed: ips("10.0.0.2")},
			"10.0.0.1"},
		"no route, one interface": {AddressFacts{
			Hostname: ips("127.0.1.1"),
			Routed:   append([]netip.Addr{{}}, ips("127.0.0.1", "169.254.0.1", "10.0.0.3")...),
		}, "10.0.0.3"},
		"behind a NAT": {AddressFacts{
			ToOthers: ips("10.0.0.1"),
			Hostname: ips("203.0.113.1"),
			Outer:    ips("203.0.113.1"),
		}, "203.0.113.1"},
		"joined by its own address": {AddressFacts{
			ToOthers: ips("10.0.0.1"),
			Joined:   true,
			Hostname: ips("203.0.113.1"),
			Outer:    ips("203.0.113.1"),
		}, "10.0.0.1"},
		"one host, with a name elsewhere": {AddressFacts{
			OneHost:  true,
			ToOthers: ips("127.0.0.1"),
			Hostname: ips("203.0.113.1"),
			Outer:    ips("203.0.113.1"),
		}, "127.0.0.1"},
		"nothing but its loopback": {AddressFacts{Hostname: ips("127.0.1.1"), Routed: ips("127.0.0.1")},
			"127.0.0.1"},
	} {
		if got := c.facts.Choose().String(); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestIsLoopback(t *testing.T) {
	for address, want := range map[string]bool{
		"localhost":             true,
		"LocalHost":             true,
		"localhost.":            true,
		"localhost:4163":        true,
		"Localhost.:4163":       true,
		"127.0.1.1":             true,
		"[::1]:1":               true,
		"[::1]":                 true,
		"localhost.example.com": false,
		"10.0.0.1:4163":         false,
		"":                      false,
	} {
		if got := IsLoopback(address); got != want {
			t.Errorf("%q: %v, want %v", address, got, want)
		}
	}
}

func TestIsOwn(t *testing.T) {
	for ip, want := range map[string]bool{"127.0.0.1": true, "127.0.1.1": true, "203.0.113.7": false} {
		if got := IsOwn(host.Host{}, netip.MustParseAddr(ip)); got != want {
			t.Errorf("%s: %v, want %v", ip, got, want)
		}
	}
}

// primaryOnly is a network that, like Linux, sends from the primary address even to a secondary one.
type primaryOnly struct{ host.Network }

func (n primaryOnly) DialContext(ctx context.Context, network, _ string) (net.Conn, error) {
	return n.Network.DialContext(ctx, network, "10.0.0.1:9")
}

func TestSecondaryAddressIsOwn(t *testing.T) {
	h := simnet.New(1).Add("r1", "10.0.0.1", "10.0.0.2").Host()
	h.Network = primaryOnly{h.Network}
	for ip, want := range map[string]bool{"10.0.0.1": true, "10.0.0.2": true, "10.0.0.3": false} {
		if got := IsOwn(h, netip.MustParseAddr(ip)); got != want {
			t.Errorf("%s: %v, want %v", ip, got, want)
		}
	}
}

func TestPreferIPv4(t *testing.T) {
	v4, v6 := []netip.Addr{netip.MustParseAddr("172.17.0.1")}, []netip.Addr{netip.MustParseAddr("fd00::1")}
	routed := func(ips []netip.Addr) AddressFacts { return AddressFacts{Routed: ips, Gateway: true} }
	for name, c := range map[string]struct {
		ipv4, ipv6 AddressFacts
		want       string
	}{
		"dual stack":           {AddressFacts{ToOthers: v4}, AddressFacts{ToOthers: v6}, "172.17.0.1"},
		"dual stack, alone":    {routed(v4), routed(v6), "172.17.0.1"},
		"IPv6 only":            {AddressFacts{}, AddressFacts{Routed: v6}, "fd00::1"},
		"peers only over IPv6": {routed(v4), AddressFacts{ToOthers: v6}, "fd00::1"},
		"a container bridge":   {AddressFacts{Routed: v4}, routed(v6), "fd00::1"},
		"no network":           {AddressFacts{}, AddressFacts{}, "127.0.0.1"},
	} {
		if got := preferIPv4(c.ipv4, c.ipv6).Choose().String(); got != c.want {
			t.Errorf("%s: chose %s, want %s", name, got, c.want)
		}
	}
}

// exhausted is a network of a process that has no file descriptor left.
type exhausted struct{ host.Network }

func (exhausted) DialContext(context.Context, string, string) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Err: syscall.EMFILE}
}

func (exhausted) ListenPacket(string, string) (net.PacketConn, error) {
	return nil, &net.OpError{Op: "listen", Err: syscall.EMFILE}
}

func TestShortageMakesNoAddressForeign(t *testing.T) {
	h, all := simnet.New(1).Add("r1", "10.0.0.1").Host(), ips("10.0.0.1", "10.0.0.3")
	if IsForeign(h, all[0]) || !IsForeign(h, all[1]) {
		t.Error("wrong result with descriptors to spare")
	}
	h.Network = exhausted{h.Network}
	for _, ip := range all {
		if IsOwn(h, ip) || IsForeign(h, ip) {
			t.Errorf("the check of %s has a result", ip)
		}
	}
}

// Behind a NAT, the hostname resolves to an outer address, which is the one that other machines can reach.
func TestAddressOfAMachineBehindANAT(t *testing.T) {
	h := simnet.New(1).Add("lookup1", "10.0.0.1").Host()
	for resolved, translated := range map[string]bool{"203.0.113.1": true, "10.0.0.1": false} {
		f := GatherFacts(t.Context(), h, []string{"10.0.0.2:4163"}, "0.0.0.0:4163",
			func(context.Context, string) []netip.Addr { return ips(resolved) })
		if f.Choose().String() != resolved || f.Translated() != translated {
			t.Errorf("the hostname resolves to %s: chose %s from %+v", resolved, f.Choose(), f)
		}
	}
}

// If -join lists one of this machine's addresses, the hostname does not matter, and DNS must not delay the start.
func TestOwnAddressInJoinNeedsNoDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, began := simnet.New(1).Add("lookup1", "10.0.0.1").Host(), time.Now()
		f := GatherFacts(t.Context(), h, []string{"10.0.0.1:4163", "10.0.0.2:4163"}, "10.0.0.1:4163",
			func(ctx context.Context, _ string) []netip.Addr {
				<-ctx.Done()
				return ips("203.0.113.1")
			})
		if f.Choose().String() != "10.0.0.1" || time.Since(began) > 0 {
			t.Errorf("after %s, chose %s from %+v", time.Since(began), f.Choose(), f)
		}
	})
}
