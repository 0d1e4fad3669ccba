package discoverytest

import (
	"context"
	"slices"
	"strings"
	"time"
)

// timeouts holds the timeouts of the calls of Publish, where 0 means none. An attempt on a silent nsqd
// takes a second, which leaves little of 1.2 s and 1.8 s.
var timeouts = []time.Duration{
	0, 100 * time.Millisecond, time.Second, time.Second, time.Second,
	1200 * time.Millisecond, 1800 * time.Millisecond, 4 * time.Second, 12 * time.Second,
}

// call is one call of Publish. It checks the limits that docs/limits.md states for a starting nsqd.
type call struct {
	p   *publisher
	ctx context.Context
	// untried holds the addresses that were listed when the call began, and that it has yet to try.
	untried []string
	// idleSince is when the call began, or when its last attempt ended.
	idleSince time.Time
	// waitedFor is the address that was next when the call first waited, or "".
	waitedFor string
}

func (p *publisher) newCall(ctx context.Context) (*call, context.CancelFunc) {
	cancel := func() {}
	if timeout := timeouts[p.rand.IntN(len(timeouts))]; timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, timeout)
	}
	return &call{p: p, ctx: ctx, untried: p.Addresses(), idleSince: time.Now()}, cancel
}

func (c *call) isPastDeadline() bool {
	deadline, ok := c.ctx.Deadline()
	return ok && !time.Now().Before(deadline)
}

// checkArrival fails the test if the call has waited too long for an nsqd, or has reached it too soon.
func (c *call) checkArrival(address string) {
	// allowed is both the longest wait, and the longest start of an nsqd that the wait must cover.
	allowed := 5 * time.Second
	if deadline, ok := c.ctx.Deadline(); ok {
		allowed = min(allowed, deadline.Sub(c.idleSince)/2)
	}
	waited := time.Since(c.idleSince)
	if waited > 0 && c.waitedFor == "" && len(c.untried) > 0 {
		c.waitedFor = c.untried[0]
	}
	c.untried = slices.DeleteFunc(c.untried, func(other string) bool { return other == address })

	s := c.p.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if waited > allowed {
		s.failLocked("a call has waited %v for %s, want at most %v", waited, address, allowed)
	}
	name, _, _ := strings.Cut(address, ":")
	n := s.nsqds[name]
	if n.isStopped || len(n.untried) == 0 || slices.Contains(n.Registrations(), "orders") {
		return // The message does not create the topic without its channels.
	}
	age := time.Since(n.startedAt)
	isSecond := c.waitedFor != "" && c.waitedFor != address
	if age < allowed && !isSecond && !slices.Contains(c.p.firstList, address) {
		s.failLocked("a call has reached %s after %v, before it has tried %v; want no sooner than %v",
			name, age, n.untried, allowed)
	}
}
