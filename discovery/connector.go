package discovery

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

const (
	// maxConnecting is the maximum number of concurrent connection attempts. A hung nsqd occupies
	// one of these slots for the consumer's ReadTimeout.
	maxConnecting = 64
	// A failed connection is retried with exponential backoff from firstRetry to lastRetry.
	firstRetry = 250 * time.Millisecond
	lastRetry  = 15 * time.Second
)

// listing is a list of the topic's producers at one moment.
type listing struct {
	// producers holds the host:port addresses from the response that has just arrived.
	producers []string
	// listedEarlier holds the addresses from the most recent responses of the other polled servers.
	// Existing connections to these producers are kept. No new connections to them are made,
	// because connecting could recreate a topic that has since been deleted.
	listedEarlier []string
	// moved accompanies a poll's response. The source adds its addresses to producers.
	moved movedResponse
	// complete is true if the producers and listedEarlier fields together cover every listed
	// producer. If complete is false, a producer that is in neither field may still be listed by a
	// server.
	complete bool
	// overlay is set if the listing is a replica's overlay response; see isOverlay.
	overlay bool
	// cluster is the ID of the cluster that has responded to a poll, or "".
	cluster string
	// gone is set if a stream has reported that the topic does not exist.
	gone bool
	// previousPollAt is the time of the previous poll, and thus the earliest time at which a newly
	// missing producer can have been removed from the list. The field is zero for a stream, which
	// reports changes as they happen.
	previousPollAt time.Time
}

// producer is the state of one nsqd that the consumer is, or should be, connected to.
type producer struct {
	// expires is when to disconnect from the producer. The time is zero while the producer is
	// listed.
	expires time.Time
	// queued is set while the producer is in connector.queue.
	queued bool
	// connecting is set while ConnectToNSQD is in progress.
	connecting bool
	// failed is set if the last connection attempt failed.
	failed bool
	delay  time.Duration
	// next is the earliest time of the next attempt.
	next time.Time
}

func (p *producer) missing() bool { return !p.expires.IsZero() }

// outcome is the result of a ConnectToNSQD call.
type outcome struct {
	address string
	err     error
}

// connector keeps a consumer connected to the producers in the latest listing. Its fields belong to
// the goroutine that calls the run method.
type connector struct {
	d         *Discovery
	consumer  Consumer
	producers map[string]*producer
	// queue holds the addresses to connect to.
	queue      []string
	connecting int
	outcomes   chan outcome
	retry      *time.Timer
	// retryAt is when the retry timer fires, or zero if no attempt has failed.
	retryAt time.Time

	// expiry fires when the next missing producer is due to be disconnected.
	expiry *time.Timer
	// pausedAt is when the producer list became incomplete, or zero if the latest list is complete.
	// The Linger countdown is paused while pausedAt is set.
	pausedAt time.Time
	// resumedAt is when the producer list last became complete again.
	resumedAt time.Time
}

func newConnector(d *Discovery, consumer Consumer) *connector {
	return &connector{d: d, consumer: consumer, producers: make(map[string]*producer), outcomes: make(chan outcome)}
}

// run processes listings until ctx is canceled, and then waits for the ConnectToNSQD calls in
// progress.
func (c *connector) run(ctx context.Context, listings <-chan listing) {
	c.retry = time.NewTimer(0)
	defer c.retry.Stop()
	c.expiry = time.NewTimer(0)
	defer c.expiry.Stop()
	for {
		c.connect()
		select {
		case v := <-listings:
			c.update(v, time.Now())
			c.expire(time.Now())
		case <-c.expiry.C:
			c.expire(time.Now())
		case o := <-c.outcomes:
			c.connected(o, time.Now())
		case <-c.retry.C:
			c.retryAll(time.Now())
		case <-ctx.Done():
			for ; c.connecting > 0; c.connecting-- {
				<-c.outcomes
			}
			return
		}
	}
}

// update queues a connection attempt for every producer that a listing lists. That includes connected
// producers, because a connection may have been lost without notice. If the listing is complete,
// update also starts the Linger period of each producer that has just disappeared from the listing.
func (c *connector) update(v listing, now time.Time) {
	c.setPaused(!v.complete, now)
	listed := make(map[string]bool, len(v.producers))
	for _, address := range v.listedEarlier {
		listed[address] = true
	}
	// Listings are sorted, and a consumer with a low MaxInFlight reads only from its first connection.
	for _, i := range rand.Perm(len(v.producers)) {
		address := v.producers[i]
		listed[address] = true
		p := c.producers[address]
		if p == nil || (p.missing() && !p.connecting && !p.queued) {
			p = &producer{} // A producer that comes back starts without backoff.
			c.producers[address] = p
		}
		p.expires = time.Time{}
		if !now.Before(p.next) {
			c.enqueue(address, p)
		}
	}
	if !v.complete {
		return
	}
	// Start the Linger period at the previous poll. If PollInterval is long, start it later, so
	// that the producer still has at least half of Linger to reappear.
	unlisted := latest(cmp.Or(v.previousPollAt, now), now.Add(-c.d.cfg.Linger/2))
	unlisted = latest(unlisted, c.resumedAt)
	for address, p := range c.producers {
		if !listed[address] && !p.missing() {
			p.expires = unlisted.Add(c.d.cfg.Linger)
		}
	}
}

// setPaused pauses or resumes the Linger countdown. Resuming does not restart the countdown. If it
// did, an ordinary failover could delay the disconnect until go-nsq has reconnected on its own.
func (c *connector) setPaused(paused bool, now time.Time) {
	switch wasPaused := !c.pausedAt.IsZero(); {
	case paused && !wasPaused:
		c.pausedAt = now
	case !paused && wasPaused:
		for _, p := range c.producers {
			if p.missing() {
				p.expires = p.expires.Add(now.Sub(c.pausedAt))
			}
		}
		c.pausedAt = time.Time{}
		c.resumedAt = now
	}
}

// expire disconnects the producers whose Linger has elapsed, and sets the timer for the next one.
func (c *connector) expire(now time.Time) {
	if !c.pausedAt.IsZero() {
		return
	}
	var next time.Time
	for address, p := range c.producers {
		switch {
		case !p.missing() || p.connecting:
		case !now.Before(p.expires):
			c.disconnect(address)
		case next.IsZero() || p.expires.Before(next):
			next = p.expires
		}
	}
	if !next.IsZero() {
		c.expiry.Reset(next.Sub(now))
	}
}

func (c *connector) enqueue(address string, p *producer) {
	if !p.queued && !p.connecting {
		p.queued = true
		c.queue = append(c.queue, address)
	}
}

// disconnect disconnects the consumer from an nsqd. The method must not be called while
// ConnectToNSQD is in progress for that address, because calling both at once is a data race in
// go-nsq.
func (c *connector) disconnect(address string) {
	delete(c.producers, address)
	if err := c.consumer.DisconnectFromNSQD(address); err != nil {
		c.d.log.Debug("cannot disconnect from nsqd", "nsqd", address, "error", err)
		return
	}
	c.d.log.Info("disconnected from nsqd: it is no longer listed", "nsqd", address)
}

// connect starts connection attempts for queued addresses, up to maxConnecting at a time.
func (c *connector) connect() {
	for c.connecting < maxConnecting && len(c.queue) > 0 {
		address := c.queue[0]
		c.queue = c.queue[1:]
		p := c.producers[address]
		if p == nil || !p.queued {
			continue // The queue entry is stale, because the address was disconnected.
		}
		p.queued = false
		if p.missing() {
			continue
		}
		p.connecting = true
		c.connecting++
		go func() { c.outcomes <- outcome{address, c.consumer.ConnectToNSQD(address)} }()
	}
}

// connected handles the result of a ConnectToNSQD call.
func (c *connector) connected(o outcome, now time.Time) {
	c.connecting--
	p := c.producers[o.address]
	p.connecting = false
	if p.missing() {
		defer c.expire(now) // The producer's Linger may have elapsed during the attempt.
	}
	already := c.d.cfg.AlreadyConnected
	if o.err == nil || (already != nil && errors.Is(o.err, already)) {
		if o.err == nil {
			c.d.log.Info("connected to nsqd", "nsqd", o.address)
		}
		p.failed = false
		p.delay = 0
		return
	}
	if !p.failed {
		c.d.log.Warn("cannot connect to nsqd; retrying", "nsqd", o.address, "error", o.err)
	}
	p.failed = true
	p.delay = min(max(firstRetry, 2*p.delay), lastRetry)
	p.next = now.Add(p.delay)
	c.retryBy(p.next, now)
}

// retryBy schedules a call to retryAll no later than the given time.
func (c *connector) retryBy(at, now time.Time) {
	if c.retryAt.IsZero() || at.Before(c.retryAt) {
		c.retryAt = at
		c.retry.Reset(at.Sub(now))
	}
}

// retryAll queues a new connection attempt for each listed producer whose last attempt failed and
// whose backoff has elapsed.
func (c *connector) retryAll(now time.Time) {
	c.retryAt = time.Time{}
	for address, p := range c.producers {
		switch {
		case !p.failed || p.missing():
		// Wait at least firstRetry, so that the next call of retryAll handles many producers in one
		// batch.
		case now.Before(p.next):
			c.retryBy(latest(p.next, now.Add(firstRetry)), now)
		default:
			c.enqueue(address, p)
		}
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
