package hostaddr

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// lookupLimit bounds a request to the name servers.
	lookupLimit = 5 * time.Second
	// answerKept is how long an answer is used for further calls. It is longer than the pause
	// between two attempts to connect.
	answerKept = time.Second
	// ownWait is how long LookUpOwn waits for name servers if it knows an earlier answer.
	ownWait = 500 * time.Millisecond
	// maxNames bounds the hosts that Names remembers. A cluster has far fewer.
	maxNames = 256
)

// Names looks up hosts, and remembers where they have led, so that silent name servers stop nobody.
// Its methods may be called from any goroutine.
type Names struct {
	Changed func() // is called when All has changed; must not block; nil for none

	mu      sync.Mutex
	good    map[string][]netip.Addr // by host
	lookups map[string]*lookup      // by host
}

// lookup is a request to the name servers.
type lookup struct {
	done chan struct{} // closed when the other fields are set
	ips  []netip.Addr
	err  error
}

// ErrUnresolved means that name servers have no address for a host, or do not answer.
type ErrUnresolved struct{ error }

// Unwrap returns the reason.
func (e ErrUnresolved) Unwrap() error { return e.error }

// NewNames returns Names that remember the result of All of an earlier process.
func NewNames(earlier map[string][]netip.Addr) *Names {
	n := &Names{good: make(map[string][]netip.Addr), lookups: make(map[string]*lookup)}
	maps.Copy(n.good, earlier)
	return n
}

// All returns all that is remembered.
func (n *Names) All() map[string][]netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.good)
}

// Good returns the addresses to which a host has led last, none if that is not known.
func (n *Names) Good(host string) []netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.good[host])
}

// SetGood remembers to which addresses a host has led.
func (n *Names) SetGood(host string, ips ...netip.Addr) {
	n.mu.Lock()
	same := slices.Equal(n.good[host], ips)
	if !same {
		if len(n.good) >= maxNames {
			clear(n.good)
		}
		n.good[host] = slices.Clone(ips)
	}
	n.mu.Unlock()
	if !same && n.Changed != nil {
		n.Changed()
	}
}

// LookUp asks name servers for the addresses of a host. The request goes on for lookupLimit when
// the context ends, and the next call gets its answer. So a caller need not wait for slow name
// servers, and silent ones get one request at a time. Its errors are ErrUnresolved.
func (n *Names) LookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	n.mu.Lock()
	l, asked := n.lookups[host]
	if !asked {
		l = &lookup{done: make(chan struct{})}
		n.lookups[host] = l
		go n.ask(net.DefaultResolver, host, l)
	}
	n.mu.Unlock()
	select {
	case <-l.done:
		return l.ips, l.err
	case <-ctx.Done():
		return nil, ErrUnresolved{fmt.Errorf("look up %s: the name servers have not answered yet: %w", host, ctx.Err())}
	}
}

// ask sends the request of a lookup.
func (n *Names) ask(servers *net.Resolver, host string, l *lookup) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupLimit)
	defer cancel()
	ips, err := servers.LookupNetIP(ctx, "ip", host)
	if err != nil {
		l.err = ErrUnresolved{err}
	}
	for _, ip := range ips {
		l.ips = append(l.ips, ip.Unmap())
	}
	close(l.done)
	time.AfterFunc(answerKept, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.lookups, host)
	})
}

// LookUpOwn returns the addresses of a name of this machine, and remembers them. It returns the
// earlier ones if name servers do not answer, or if they lead to another machine and the earlier
// ones do not. It may block until the context ends.
func (n *Names) LookUpOwn(ctx context.Context, host string) []netip.Addr {
	earlier := n.Good(host)
	if len(earlier) > 0 {
		short, cancel := context.WithTimeout(ctx, ownWait)
		defer cancel()
		ctx = short
	}
	ips := LookUp(ctx, host)
	if len(ips) == 0 || !slices.ContainsFunc(ips, IsOwn) && slices.ContainsFunc(earlier, IsOwn) {
		return earlier
	}
	n.SetGood(host, ips...)
	return ips
}
