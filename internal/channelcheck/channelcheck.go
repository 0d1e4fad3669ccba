// Package channelcheck sees to it that nsqds get the channels of new topics. An nsqd asks for them
// over plain HTTP. If it is redirected to HTTPS and does not trust the certificate, or if it is
// refused, it creates the topic without them. It does the same if no lookupd answers, or if it has
// not connected to one yet. Then the first messages miss the channels.
//
// The package warns of nsqds that cannot ask. If it is told to, it also creates the channels that
// an nsqd lacks (create.go).
//
// Check.Run ends with its context, and then ends the goroutines that create channels.
package channelcheck

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

const (
	// followTime is how long an nsqd may take to follow a redirect. It is an nsqd's own limit for the whole request.
	followTime = 5 * time.Second
	// maxAsked bounds the memory that clients can take by asking from many addresses. Further ones are not checked.
	maxAsked = 10_000
)

// Config configures a Check. All fields but SharedName, Registry, TLS and Host are required.
type Config struct {
	// Nsqds returns the names of the nsqds that have identified, by IP address. It may take some milliseconds.
	Nsqds    func() map[netip.Addr]string
	Logger   *slog.Logger
	Counters *counters.Set

	// SharedName reports whether other replicas announce the same address as this one. It may block.
	SharedName func() bool

	// Registry returns the channels of any topic, as of now or later. nil: no channels are created at nsqds.
	Registry func(context.Context) (channels func(topic string) []string, err error)
	TLS      certs.Files // for nsqds that require TLS, as nsqdapi.NewHTTP takes them
	Host     host.Host
}

// Check notes what happens to requests for channels. It knows clients by their IP address, so nsqds
// behind one address count as one. A nil Check notes nothing. Its methods may be called from any
// goroutine.
type Check struct {
	cfg     Config
	creator *creator

	mu      sync.Mutex
	asked   map[netip.Addr]asked // clients whose last request has not succeeded yet
	lacking map[netip.Addr]bool  // nsqds among them that were warned of
}

// asked is a request that has not succeeded yet.
type asked struct {
	at      time.Time
	problem *problem
}

// problem says why an nsqd gets no channels.
type problem struct{ counter, text string }

var (
	notFollowed = &problem{"tls", "it was redirected to HTTPS and did not follow: " +
		"start it with SSL_CERT_FILE set to the CA of this replica's certificate; " +
		"if -tls-client-auth-policy requires a certificate, set -tls-required=false, because nsqd cannot present one"}
	refused = &problem{"permission",
		"the auth file does not allow it: give its network, or the entry anonymous, the permission read"}
)

// New returns a Check. Call Run.
func New(cfg Config) *Check {
	return &Check{
		cfg:     cfg,
		creator: newCreator(cfg.Host, cfg.TLS),
		asked:   make(map[netip.Addr]asked),
		lacking: make(map[netip.Addr]bool),
	}
}

// Redirected notes a request that was redirected to HTTPS. client is host:port.
func (c *Check) Redirected(client string) { c.note(client, notFollowed) }

// Refused notes a request without the permission.
func (c *Check) Refused(client string) { c.note(client, refused) }

// Served notes a request that came through.
func (c *Check) Served(client string) { c.note(client, nil) }

func (c *Check) note(client string, p *problem) {
	from, err := netip.ParseAddrPort(client)
	if c == nil || err != nil {
		return
	}
	address := from.Addr().Unmap()
	c.mu.Lock()
	defer c.mu.Unlock()
	before, waits := c.asked[address]
	switch {
	case p == nil:
		delete(c.asked, address)
		delete(c.lacking, address)
	case waits:
		c.asked[address] = asked{before.at, p}
	case len(c.asked) < maxAsked:
		c.asked[address] = asked{time.Now(), p}
	}
}

// Run warns of each nsqd that gets no channels, once until it gets some, until ctx ends.
func (c *Check) Run(ctx context.Context) error {
	defer c.creator.close()
	t := time.NewTicker(followTime / 2)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-t.C:
			c.check(now)
		}
	}
}

func (c *Check) check(now time.Time) {
	due := c.takeDue(now)
	if len(due) > 0 && c.cfg.SharedName != nil && c.cfg.SharedName() {
		// The load balancer may have sent the redirected request to another replica.
		maps.DeleteFunc(due, func(_ netip.Addr, a asked) bool { return a.problem == notFollowed })
	}
	if len(due)+c.Lacking() == 0 {
		return
	}
	nsqds := c.cfg.Nsqds()
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.lacking, func(address netip.Addr, _ bool) bool { return nsqds[address] == "" })
	for address, a := range due {
		name := nsqds[address]
		if name == "" {
			continue // some other client
		}
		c.cfg.Counters.Add(counters.Channels, a.problem.counter)
		if !c.lacking[address] {
			c.cfg.Logger.Warn("an nsqd does not get the channels of new topics, so their first messages may be lost",
				"nsqd", name, "address", address, "reason", a.problem.text)
		}
		c.lacking[address] = true
	}
}

// takeDue removes and returns the clients that have had the time to follow a redirect.
func (c *Check) takeDue(now time.Time) map[netip.Addr]asked {
	c.mu.Lock()
	defer c.mu.Unlock()
	due := make(map[netip.Addr]asked)
	maps.DeleteFunc(c.asked, func(address netip.Addr, a asked) bool {
		if now.Sub(a.at) < followTime {
			return false
		}
		due[address] = a
		return true
	})
	return due
}

// Lacking returns the number of connected nsqds whose last request did not succeed.
func (c *Check) Lacking() int {
	if c == nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.lacking)
}
