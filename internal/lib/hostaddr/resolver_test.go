package hostaddr

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// silentDNS is a network whose name servers never respond.
type silentDNS struct{ host.Network }

func (silentDNS) LookupNetIP(ctx context.Context, _, _ string) ([]netip.Addr, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (silentDNS) InterfaceAddrs() ([]net.Addr, error) { return net.InterfaceAddrs() }

func TestNamesOutliveNameServers(t *testing.T) {
	outer := ips("203.0.113.7")
	changes := 0
	silent := host.Host{Network: silentDNS{}}
	n := NewResolver(silent, map[string][]netip.Addr{"lookup1.example": outer}, func() { changes++ })
	if got := n.LookUpOwn(t.Context(), "lookup1.example"); !slices.Equal(got, outer) {
		t.Errorf("the machine's own name resolves to %v", got)
	}
	soon, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	var unresolved ResolveError
	if _, err := n.LookUp(soon, "lookup2.example"); !errors.As(err, &unresolved) ||
		!errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("error %v", err)
	}
	n.SetGood("lookup2.example", outer...)
	n.SetGood("lookup2.example", outer...)
	if again := NewResolver(host.Host{}, n.All(), nil); changes != 1 ||
		!slices.Equal(again.Good("lookup2.example"), outer) {
		t.Errorf("%d changes, remembers %v", changes, again.All())
	}
	for i := range 2 * maxNames {
		n.SetGood(strings.Repeat("x", i), outer...)
	}
	if len(n.All()) > maxNames {
		t.Errorf("%d names", len(n.All()))
	}
}

// If this machine's name suddenly resolves to another machine, the cached addresses are kept.
func TestOwnNameLeadsElsewhere(t *testing.T) {
	here, elsewhere := ips("127.0.0.1"), "203.0.113.7"
	n := NewResolver(host.Host{}, map[string][]netip.Addr{elsewhere: here}, nil)
	if got := n.LookUpOwn(t.Context(), elsewhere); !slices.Equal(got, here) { // LookUp returns an address as it is
		t.Errorf("%v", got)
	}
	if got := n.LookUpOwn(t.Context(), "127.0.0.2"); !slices.Equal(got, ips("127.0.0.2")) ||
		len(n.Good("127.0.0.2")) != 1 {
		t.Errorf("%v", got)
	}
}
