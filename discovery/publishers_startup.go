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
		ready, readyAt := p.cutAtStarting(p.Addresses())
		for _, address := range ready {
			if !yield(address) {
				return
			}
		}
		if readyAt.IsZero() {
			return
		}
		sleep(ctx, limitWait(ctx, time.Until(readyAt)))
		if isCanceled(ctx) {
			return
		}
		// Read the list again, because an nsqd may have been drained meanwhile.
		for _, address := range p.Addresses() {
			if !slices.Contains(ready, address) && !yield(address) {
				return
			}
		}
	}
}

// cutAtStarting returns the addresses before the first nsqd that is still starting, and the time at
// which that nsqd is ready. If there is none, it returns all addresses and the zero time.
func (p *Publishers) cutAtStarting(addresses []string) (ready []string, readyAt time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for i, address := range addresses {
		if now.Before(p.readyAt[address]) {
			return addresses[:i], p.readyAt[address]
		}
	}
	return addresses, time.Time{}
}

// limitWait shortens a wait so that it leaves half of ctx's remaining time for sending.
func limitWait(ctx context.Context, wait time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(wait, time.Until(deadline)/2)
	}
	return wait
}

// isCanceled is false for a deadline that has passed, which must not keep Publish from trying an
// nsqd.
func isCanceled(ctx context.Context) bool { return errors.Is(ctx.Err(), context.Canceled) }
