package discovery

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"
)

// startupTime is how long a new nsqd may need to try all its lookupds, at a second for each one that
// is silent. It is listed once it has reached the first, but creates topics without their channels
// until it has tried the last.
const startupTime = 5 * time.Second

// recordArrivals marks the unknown nsqds in list as starting for the given time. An nsqd that has
// the topic is ready, because a wait would add no channel to it. The caller holds p.mu.
func (p *Publishers) recordArrivals(list []nsqd, startup time.Duration) {
	now := time.Now()
	for _, n := range list {
		_, isKnown := p.readyAt[n.address()]
		switch {
		case n.HasTopic:
			p.readyAt[n.address()] = now
		case !isKnown:
			p.readyAt[n.address()] = now.Add(startup)
		}
	}
}

// candidates yields the addresses that one call of Publish tries, each at most once. It waits before
// the first nsqd that is still starting, and ends there if ctx is canceled.
func (p *Publishers) candidates(ctx context.Context) iter.Seq[string] {
	return func(yield func(string) bool) {
		addresses := p.Addresses()
		next := 0
		for ; next < len(addresses) && p.untilReady(addresses[next]) <= 0; next++ {
			if !yield(addresses[next]) {
				return
			}
		}
		if next == len(addresses) {
			return
		}
		sleep(ctx, limitWait(ctx, p.untilReady(addresses[next])))
		if isCanceled(ctx) {
			return
		}
		// Read the list again, because an nsqd may have been drained meanwhile.
		tried := addresses[:next]
		for _, address := range p.Addresses() {
			if !slices.Contains(tried, address) && !yield(address) {
				return
			}
		}
	}
}

// untilReady returns the rest of an nsqd's startup time, which is not positive if the nsqd is ready.
func (p *Publishers) untilReady(address string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Until(p.readyAt[address])
}

// limitWait shortens a wait so that it leaves half of ctx's remaining time for sending.
func limitWait(ctx context.Context, wait time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(wait, time.Until(deadline)/2)
	}
	return wait
}

// isCanceled reports whether ctx was canceled. A deadline that has passed does not count, because it
// must not keep Publish from trying an nsqd.
func isCanceled(ctx context.Context) bool { return errors.Is(ctx.Err(), context.Canceled) }
