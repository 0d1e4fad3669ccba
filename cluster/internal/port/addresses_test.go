package port

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// fakeDialer opens in-memory connections.
type fakeDialer struct {
	mu sync.Mutex
	// other holds the far end of each connection, by address.
	other map[string]net.Conn
}

// dial simulates the behavior that the address names. For example, "late" connects only once the
// race is over.
func (r *fakeDialer) dial(ctx context.Context, address string) (net.Conn, error) {
	switch address {
	case "fails":
		return nil, errors.New("failed")
	case "hangs":
		<-ctx.Done()
		return nil, ctx.Err()
	case "late":
		<-ctx.Done()
	}
	near, far := net.Pipe()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.other[address] = far
	return near, nil
}

func (r *fakeDialer) isOpen(address string) bool {
	_ = r.other[address].SetReadDeadline(time.Now().Add(time.Second))
	_, err := r.other[address].Read(make([]byte, 1))
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

// race dials the addresses dialStagger apart, returns the first connection, and closes later ones.
func TestRace(t *testing.T) {
	for name, c := range map[string]struct {
		addresses []string
		want      string
		after     time.Duration
	}{
		"one":                      {[]string{"good"}, "good", 0},
		"one fails":                {[]string{"fails", "good"}, "good", 0},
		"one hangs":                {[]string{"hangs", "good"}, "good", dialStagger},
		"some hang":                {[]string{"hangs", "late", "good"}, "good", 2 * dialStagger},
		"a failure skips the wait": {[]string{"late", "fails", "good"}, "good", dialStagger},
		"all fail":                 {[]string{"fails", "fails"}, "", 0},
		"all hang or fail":         {[]string{"hangs", "fails"}, "", time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &fakeDialer{other: make(map[string]net.Conn)}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				start := time.Now()
				conn, address, err := race(ctx, c.addresses, r.dial)
				if took := time.Since(start); address != c.want || took != c.after ||
					(conn == nil) != (c.want == "") || (err == nil) != (c.want != "") {
					t.Fatalf("%q won after %s, error %v", address, took, err)
				}
				if conn == nil {
					return
				}
				for address := range r.other {
					if open := r.isOpen(address); open != (address == c.want) {
						t.Errorf("%s: open %v", address, open)
					}
				}
				_ = conn.Close()
			})
		})
	}
}

// While DNS has no answer, the cached IP address of a name decides whether the replica is absent.
func TestDialByCachedAddress(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		from := n.start(replica{id: "a", cluster: "c", configure: func(c *Config) {
			c.Peers.Resolver = hostaddr.NewResolver(c.Host, nil, nil)
		}})
		to := n.start(replica{id: "b", cluster: "c"})
		cached := to.address
		to.address = "gone:4162"
		from.Peers.AddAddress("b", to.address)
		if _, err := from.Dial(t.Context(), KindCall, "b"); err == nil || IsAbsent(err) {
			t.Errorf("without a cached address: %v", err)
		}
		from.Peers.Resolver.SetGood("gone", netip.MustParseAddrPort(cached).Addr())
		_, err := from.Dial(t.Context(), KindCall, "b")
		if known := from.Peers.Addresses("b"); err != nil || len(known) != 1 {
			t.Errorf("error %v, addresses %v, want only the name", err, known)
		}
		to.Close()
		if _, err := from.Dial(t.Context(), KindCall, "b"); !IsAbsent(err) {
			t.Errorf("after the replica has stopped: %v", err)
		}
		_, silent := n.listen()
		from.Peers.AddAddress("b", silent.Addr().String())
		if _, err := from.Dial(t.Context(), KindCall, "b"); err == nil || IsAbsent(err) {
			t.Errorf("with an address that does not respond: %v", err)
		}
	})
}
