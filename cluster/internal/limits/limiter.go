package limits

import (
	"context"
	"log/slog"
	"strings"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// limitFlag names a limit by its flag.
type limitFlag string

const (
	withinLimits        limitFlag = ""
	maxTopics           limitFlag = "max-topics"
	maxChannelsPerTopic limitFlag = "max-channels-per-topic"
	maxRegistrations    limitFlag = "max-registrations-per-nsqd"
)

func exceeds(count, limit int) bool { return limit > 0 && count > limit }

// Max holds the limits. Zero means unlimited.
type Max struct {
	Topics           int
	ChannelsPerTopic int
	// Registrations bounds the topics and channels that one nsqd may register.
	Registrations int
}

// Config holds the settings and dependencies of a Limiter.
type Config struct {
	Max Max
	// Counters counts rejected changes. It may be nil.
	Counters   *counters.Set
	Journal    *journal.Journal
	Registry   *fsm.Registry
	Leadership *servers.Leadership
	Client     *rpc.Client
	// Background runs the RPCs to the leader, which may outlive the change that started them.
	Background *await.Group
	Log        *slog.Logger
}

// Limiter enforces the limits on the changes of this replica's clients. It is safe for concurrent use.
type Limiter struct {
	max        Max
	counters   *counters.Set
	journal    *journal.Journal
	registry   *fsm.Registry
	leadership *servers.Leadership
	ledger     ledger
	leader     *grantClient
}

// New returns a Limiter. The caller must call Observe after each applied entry, and route GrantsPath to
// ServeGrants.
func New(cfg Config) *Limiter {
	return &Limiter{
		max:        cfg.Max,
		counters:   cfg.Counters,
		journal:    cfg.Journal,
		registry:   cfg.Registry,
		leadership: cfg.Leadership,
		leader: &grantClient{
			max:        cfg.Max,
			leadership: cfg.Leadership,
			client:     cfg.Client,
			background: cfg.Background,
			log:        cfg.Log,
		},
	}
}

// Observe releases a reservation held for a follower if the latest entry has added the reserved
// name to the registry. Observe does not block.
func (l *Limiter) Observe() { l.ledger.observe(l.position) }

// Admit checks a change against the limits. The registrations argument is how many registrations
// the change's nsqd would have afterwards, or 0 if the change adds none. Admit may block for a
// round trip to the leader.
//
// If Admit succeeds, the caller must call the returned function with the change's number in the
// journal, or with 0 if the change was not queued.
func (l *Limiter) Admit(c fsm.Change, registrations int) (queued func(uint64), err error) {
	limits := l.max
	if exceeds(registrations, limits.Registrations) {
		return nil, l.reject(c, maxRegistrations)
	}
	creates := c.Kind == fsm.KindRegister || c.Kind == fsm.KindCreateTopic || c.Kind == fsm.KindCreateChannel
	if !creates || limits.Topics+limits.ChannelsPerTopic == 0 {
		return func(uint64) {}, nil
	}

	// Copy the names so that the ledger does not keep a large request in memory.
	name := registryName{Topic: strings.Clone(c.Topic), Channel: strings.Clone(c.Channel)}
	reserved, isNew, exceeded := l.ledger.reserve(l.position, limits, name)
	if exceeded != withinLimits {
		return nil, l.reject(c, exceeded)
	}
	if term := l.leadership.Term(); isNew && term.HasLeader() && !term.Own {
		timeout := grantTimeout
		if c.Kind == fsm.KindRegister {
			timeout = registerGrantTimeout
		}
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		if exceeded := l.leader.ask(ctx, name); exceeded != withinLimits {
			l.ledger.finish(reserved, 0)
			return nil, l.reject(c, exceeded)
		}
	}
	return func(number uint64) { l.ledger.finish(reserved, number) }, nil
}

// position is the Limiter's ledgerSource. It reads the journal before the registry. The registry
// publishes a state before the journal learns that the changes are applied, so this order
// guarantees that the state includes the last applied change.
func (l *Limiter) position() (applied uint64, state *fsm.State) {
	applied = l.journal.Applied.Load()
	return applied, l.registry.Read()
}

// reject counts a rejected change under the limit's flag, and returns an error that names the limit.
func (l *Limiter) reject(c fsm.Change, flag limitFlag) error {
	listener := "http"
	if c.Kind == fsm.KindRegister {
		listener = "tcp"
	}
	l.counters.Add(counters.Limits, listener, string(flag))
	switch flag {
	case maxTopics:
		return api.Errorf(api.ErrLimit, "there are %d topics already, and -%s allows no more", l.max.Topics, flag)
	case maxChannelsPerTopic:
		return api.Errorf(api.ErrLimit, "topic %s has %d channels already, and -%s allows no more",
			c.Topic, l.max.ChannelsPerTopic, flag)
	default:
		return api.Errorf(api.ErrLimit, "this nsqd would have more than the %d registrations that -%s allows",
			l.max.Registrations, flag)
	}
}
