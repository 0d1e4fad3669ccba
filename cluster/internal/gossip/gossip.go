package gossip

import (
	"context"
	"errors"
	"fmt"
	stdlog "log"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

const (
	// seedTimeout bounds each exchange with a join address. The timeout is short because shutdown
	// waits for the exchange to finish.
	seedTimeout = 2 * time.Second
	// leaveWait bounds the wait for an update or a leave to be broadcast.
	leaveWait = time.Second
	// MaxSeeds bounds the number of addresses that are tried in one round.
	MaxSeeds = 64
	// DefaultPort is used for -join addresses that have no port.
	DefaultPort = 4163
)

// Gossip is this replica's participation in the gossip pool. It is safe for concurrent use.
type Gossip struct {
	host    host.Host
	members *Members
	log     *slog.Logger
	list    *memberlist.Memberlist
	// Address is the host:port at which other replicas reach this replica's gossip.
	Address string
	// Port is the port that gossip listens on.
	Port int
	// name is the name of this replica's memberlist node.
	name string
	// at is Address in parsed form.
	at netip.AddrPort
	// bound is the IP address that gossip listens on. It is the zero Addr if gossip listens on all
	// interfaces.
	bound netip.Addr

	foreign  foreignNodes
	keyring  *memberlist.Keyring
	rekeying sync.Mutex

	callbacks Callbacks
	// Undecrypted counts the messages that could not be decrypted.
	Undecrypted atomic.Uint64
	// wake carries the signal from JoinSoon to KeepJoining.
	wake chan struct{}

	// problem holds the result of JoinProblem. The stored pointer is never nil.
	problem atomic.Pointer[string]
	// keysDiffer holds the result of KeysDiffer.
	keysDiffer atomic.Bool

	// updating serializes memberlist's UpdateNode. Concurrent calls could broadcast an older Meta
	// last.
	updating await.Mutex
	// updateQueued is true from a call of UpdateSoon until the next update reads the Meta.
	updateQueued atomic.Bool
	// background owns the goroutines of UpdateSoon.
	background await.Group

	mu sync.Mutex
	// seeds are the addresses from -join.
	seeds []string
	// givenAddrs holds the addresses from `lookupctl join`.
	givenAddrs []string
	// remembered holds the addresses that the cluster's members had before this replica started.
	remembered []string
	// callers maps each address from AddCaller to the time of the last call.
	callers map[string]time.Time
	// lookalikes holds the result of Lookalikes.
	lookalikes []string
	// outsiders holds the result of Outsiders.
	outsiders []string

	// contacts is the result of the last survey of the join addresses. surveyedAt is the time at
	// which that survey began.
	contacts   []Contact
	surveyedAt time.Time
	// outdated is the last time that a known replica joined a cluster. Surveys that began earlier
	// are out of date.
	outdated time.Time
}

// Config holds the addresses that gossip listens on, advertises and joins.
type Config struct {
	Host host.Host
	// Bind is the host:port to listen on. Port 0 picks a free one.
	Bind string
	// Advertise is the host or host:port at which other replicas reach this one. If it is empty,
	// the cluster package fills it in.
	Advertise string
	// Given is true if the operator configured Advertise explicitly. In that case Advertise is used
	// even if it names a loopback address.
	Given bool
	// Join lists the host[:port] addresses of other replicas.
	Join []string
}

// Callbacks connect gossip to the rest of the replica. The functions must not block unless stated
// otherwise.
type Callbacks struct {
	// Describe returns the metadata to announce.
	Describe func() Meta
	// Learn receives each new or changed member before Members lists that member. Learn runs under
	// memberlist's lock.
	Learn func(Member)
	// Known returns the last known gossip address of a replica, or "".
	Known func(id string) string
	// Keys encrypts and signs gossip. It may be nil.
	Keys *keys.Store
	// Servers returns the IDs of Raft's servers. It runs under memberlist's lock, and may be nil.
	Servers func() map[string]bool
	// Diagnose is called when no replica responds at the join addresses. Diagnose returns a
	// description of the addresses that have the wrong port, or "" if there are none. The call may
	// block for seconds.
	Diagnose func(ctx context.Context, addresses []string) string
	// Migrating reports whether nsqlookupd instances run at the join addresses, which explains why
	// no replica responds there. It may block for seconds, and may be nil.
	Migrating func(ctx context.Context) bool
}

// Start listens for gossip, and keeps the given Members up to date with the replicas that gossip
// discovers. Start does not contact other replicas; KeepJoining does that. Start may block on DNS
// lookups of the configured addresses. The caller must call Close.
func Start(cfg Config, callbacks Callbacks, ms *Members, log *slog.Logger) (*Gossip, error) {
	me := callbacks.Describe()
	if err := me.Check(); err != nil {
		return nil, err
	}
	g := &Gossip{
		host:      cfg.Host,
		members:   ms,
		log:       log,
		callbacks: callbacks,
		name:      nodeName(me),
		callers:   make(map[string]time.Time),
		wake:      make(chan struct{}, 1),
	}
	g.problem.Store(new(string))
	mc := memberlist.DefaultLANConfig()
	mc.Name = g.name
	mc.Delegate = g
	mc.Events = g
	mc.Alive = g
	to := logging.HCLog(log, "gossip").StandardWriter(&hclog.StandardLoggerOptions{InferLevels: true})
	mc.Logger = stdlog.New(&logLimiter{
		to:              to,
		decryptFailures: &g.Undecrypted,
	}, "", 0)
	// Always create a keyring, so that Rekey can turn on encryption later.
	keyring, err := memberlist.NewKeyring(nil, nil)
	if err == nil {
		err = install(keyring, g.ring())
	}
	if err != nil {
		return nil, fmt.Errorf("gossip keys: %w", err)
	}
	g.keyring = keyring
	mc.Keyring = keyring
	mc.DeadNodeReclaimTime = time.Second
	mc.TCPTimeout = seedTimeout
	if err := bind(mc, cfg); err != nil {
		return nil, err
	}
	if callbacks.Servers != nil {
		ms.setServers(callbacks.Servers)
	}
	g.bound, _ = netip.ParseAddr(mc.BindAddr)
	transport, err := listen(cfg.Host, mc, g.shuns, log)
	if err != nil {
		return nil, fmt.Errorf("listen for gossip on -gossip-address %s: %w", cfg.Bind, err)
	}
	if ip, err := netip.ParseAddr(mc.AdvertiseAddr); err == nil {
		g.at = netip.AddrPortFrom(ip.Unmap(), uint16(mc.AdvertisePort))
	}
	list, err := memberlist.Create(mc)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start gossip: %w", err), transport.Shutdown())
	}
	g.list = list
	g.Address = list.LocalNode().Address()
	g.Port = mc.BindPort
	if callbacks.Keys != nil {
		callbacks.Keys.Subscribe(func() {
			g.Rekey()
			// Announce the metadata again, because its signature depends on the keys.
			g.UpdateSoon()
		})
	}
	return g, nil
}

// Update broadcasts this replica's current Meta. It may block for a second.
func (g *Gossip) Update() {
	g.updating.Lock()
	defer g.updating.Unlock()
	g.updateQueued.Store(false)
	if err := g.list.UpdateNode(leaveWait); err != nil {
		g.log.Warn("gossip: metadata update has not been broadcast yet", "error", err)
	}
}

// UpdateSoon calls Update in the background. It does nothing if an earlier background call is still
// waiting to run.
func (g *Gossip) UpdateSoon() {
	if !g.updateQueued.Swap(true) {
		g.background.Go(g.Update)
	}
}

// HealthScore returns memberlist's estimate of how degraded this node is. Zero is healthy.
func (g *Gossip) HealthScore() int { return g.list.GetHealthScore() }

// Close announces that this replica is leaving the pool, and stops listening. It may block for a
// second.
func (g *Gossip) Close() error {
	if err := g.list.Leave(leaveWait); err != nil {
		g.log.Debug("gossip: could not announce that this replica is leaving", "error", err)
	}
	defer g.background.Wait()
	return g.list.Shutdown()
}

// Responds reports whether the replica with the given ID responds to a ping. Responds sends two
// pings in case one is lost, and blocks until both have completed or timed out.
func (g *Gossip) Responds(id string) bool {
	m, _ := g.members.Get(id)
	address, err := netip.ParseAddrPort(m.Gossip)
	if err != nil {
		return false
	}
	responses := await.Map([]string{m.Node, m.Node}, func(node string) error {
		_, err := g.list.Ping(node, net.UDPAddrFromAddrPort(address))
		return err
	})
	return slices.Contains(responses, nil)
}
