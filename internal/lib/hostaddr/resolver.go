package hostaddr

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

const (
	// lookupLimit bounds one DNS query.
	lookupLimit = 5 * time.Second
	// resultLifetime is how long the result of a query is reused. It is longer than the pause
	// between two attempts to connect.
	resultLifetime = time.Second
	// ownWait is how long LookUpOwn waits for DNS if it has a cached result.
	ownWait = 500 * time.Millisecond
	// maxNames bounds the number of hosts that a Resolver caches. A cluster has far fewer.
	maxNames = 256
	// ownSuffix is appended to a host name to form a second cache key. The entry under that key
	// lists which of the host's addresses belonged to this machine when the name was resolved.
	ownSuffix = "/own"
)

// Resolver caches each host's last good addresses, so that a DNS outage does not stall the cluster. It is safe for
// concurrent use.
type Resolver struct {
	host    host.Host
	changed func()

	// mu guards the maps, whose keys are host names.
	mu      sync.Mutex
	good    map[string][]netip.Addr
	lookups map[string]*lookup
}

// lookup is one DNS query. Its result is valid once done is closed.
type lookup struct {
	done chan struct{}
	ips  []netip.Addr
	err  error
}

// ResolveError means that DNS has no address for a host, or did not respond.
type ResolveError struct{ error }

// Unwrap returns the underlying error.
func (e ResolveError) Unwrap() error { return e.error }

// NewResolver returns a Resolver. Its cache starts with the given addresses, which an earlier
// process saved from Resolver.All. The callback, which may be nil, is called whenever the cache
// changes and must not block.
func NewResolver(h host.Host, earlier map[string][]netip.Addr, changed func()) *Resolver {
	r := &Resolver{
		host:    h,
		changed: changed,
		good:    make(map[string][]netip.Addr),
		lookups: make(map[string]*lookup),
	}
	maps.Copy(r.good, earlier)
	return r
}

// All returns a copy of the cache.
func (r *Resolver) All() map[string][]netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.good)
}

// Good returns the cached addresses of a host, if there are any.
func (r *Resolver) Good(host string) []netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.good[host])
}

// SetGood caches the addresses of a host.
func (r *Resolver) SetGood(host string, ips ...netip.Addr) {
	r.mu.Lock()
	same := slices.Equal(r.good[host], ips)
	if !same {
		if len(r.good) >= maxNames {
			clear(r.good)
		}
		r.good[host] = slices.Clone(ips)
	}
	r.mu.Unlock()
	if !same && r.changed != nil {
		r.changed()
	}
}

// LookUp resolves a host through DNS. If ctx is canceled, the query continues for up to lookupLimit
// and the next call gets its result. A caller therefore never has to wait for a slow DNS server,
// and an unresponsive server gets only one query at a time. Errors are of type ResolveError.
func (r *Resolver) LookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	r.mu.Lock()
	l, asked := r.lookups[host]
	if !asked {
		l = &lookup{done: make(chan struct{})}
		r.lookups[host] = l
		go r.ask(host, l)
	}
	r.mu.Unlock()
	select {
	case <-l.done:
		return l.ips, l.err
	case <-ctx.Done():
		return nil, ResolveError{fmt.Errorf("look up %s: DNS has not responded yet: %w", host, ctx.Err())}
	}
}

// ask runs the query of a lookup.
func (r *Resolver) ask(host string, l *lookup) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupLimit)
	defer cancel()
	var err error
	if l.ips, err = Resolve(ctx, r.host, host); err != nil {
		l.err = ResolveError{err}
	}
	close(l.done)
	time.AfterFunc(resultLifetime, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.lookups, host)
	})
}

// LookUpOwn resolves and caches a name of this machine. LookUpOwn returns the cached addresses
// instead if DNS does not respond, or if the name used to resolve to this machine and now points
// elsewhere. The call may block until ctx is canceled.
func (r *Resolver) LookUpOwn(ctx context.Context, host string) []netip.Addr {
	earlier := r.Good(host)
	if len(earlier) > 0 {
		short, cancel := context.WithTimeout(ctx, ownWait)
		defer cancel()
		ctx = short
	}
	ips := LookUp(ctx, r.host, host)
	isOwn := func(ip netip.Addr) bool { return IsOwn(r.host, ip) }
	if len(r.Good(host+ownSuffix)) > 0 && !slices.ContainsFunc(earlier, isOwn) {
		// The cached addresses used to be on a local interface, so they cannot be the external
		// addresses of a NAT. This machine no longer has them, so discard them.
		earlier = nil
	}
	if len(ips) == 0 || (!slices.ContainsFunc(ips, isOwn) && slices.ContainsFunc(earlier, isOwn)) {
		return earlier
	}
	r.SetGood(host, ips...)
	r.SetGood(host+ownSuffix, slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return !isOwn(ip) })...)
	return ips
}
