package gossip

import (
	"context"
	"errors"
	"fmt"
	stdlog "log"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

const (
	seedTimeout = 2 * time.Second // for each address; short, because a stop waits for it
	leaveWait   = time.Second     // for the other replicas to hear of a change
	// MaxSeeds is how many addresses are joined at once.
	MaxSeeds = 64
	// DefaultPort is the port of -join addresses without one.
	DefaultPort = 4163
)

// Gossip is the connection of this replica to the others by gossip. Its methods may be called from any goroutine.
type Gossip struct {
	host    host.Host
	members *Members
	log     *slog.Logger
	List    *memberlist.Memberlist // joins, pings and lists nodes; Join may block for seconds
	Address string                 // host:port at which others reach the gossip of this replica
	Port    int                    // the port that it listens on
	name    string                 // of its node in memberlist
	at      netip.AddrPort         // Address
	bound   netip.Addr             // the address that it listens on; invalid for all

	foreign  foreignNodes
	guard    *guard
	keyring  *memberlist.Keyring // see Rekey
	rekeying sync.Mutex

	ask  Callbacks
	deaf func() bool // see Config.Deaf
	// Undecrypted counts messages with a wrong key.
	Undecrypted atomic.Uint64
	wake        chan struct{} // see JoinSoon

	wrong atomic.Pointer[string] // see WrongPort; never nil

	// updating is held during UpdateNode of memberlist. That call races with itself, and could send an older Meta last.
	updating await.Mutex
	// background owns the goroutines of UpdateSoon.
	background await.Group

	mu         sync.Mutex
	seeds      []string // from -join
	given      []string // from `lookupctl join`
	remembered []string // where members of the cluster were before this start

	contacts []Contact // see Survey
	surveyed time.Time // when the survey of contacts began
	outdated time.Time // when a known replica last joined a cluster
}

// Config says where gossip listens, and where it looks for others.
type Config struct {
	Host      host.Host
	Bind      string   // host:port to listen on; port 0 for any
	Advertise string   // host or host:port at which others reach it; "" to find it out
	Given     bool     // Advertise was configured, and is used even if it is the name of a loopback address
	Join      []string // host[:port] of other replicas

	// Deaf makes gossip ignore the other replicas while it returns true. It is for tests, and may be nil.
	Deaf func() bool
}

// Callbacks connect gossip to its replica. All but Diagnose must return at once.
type Callbacks struct {
	Describe func() Meta            // returns what to tell the others
	Learn    func(Member)           // receives each member before Members lists it; runs under memberlist's lock
	Known    func(id string) string // returns the last known gossip address of a replica, "" for none
	Keys     *keys.Store            // encrypts and signs gossip; may be nil
	Servers  func() map[string]bool // returns the ids of Raft's servers; nil for none; runs under memberlist's lock
	// Diagnose returns which of the addresses have a wrong port, "" for none. It runs when no
	// replica answers there, and may block for seconds.
	Diagnose func(ctx context.Context, addresses []string) string
	// Migrating reports whether nsqlookupds run at the addresses, which explains why no replica
	// answers there. It may block for seconds, and may be nil.
	Migrating func(ctx context.Context) bool
}

// Start listens for gossip and lists the other replicas in ms. It does not join any; see KeepJoining. It may block on a
// DNS lookup of the advertised host. The caller must call Close.
func Start(cfg Config, p Callbacks, ms *Members, log *slog.Logger) (*Gossip, error) {
	me := p.Describe()
	if _, err := me.encode(); err != nil {
		return nil, err
	}
	g := &Gossip{
		host:    cfg.Host,
		members: ms,
		log:     log,
		ask:     p,
		name:    nodeName(me),
		deaf:    cfg.Deaf,
		wake:    make(chan struct{}, 1),
	}
	g.wrong.Store(new(string))
	mc := memberlist.DefaultLANConfig()
	mc.Name = g.name
	mc.Delegate, mc.Events, mc.Alive = g, g, g
	to := logging.HCLog(log, "gossip").StandardWriter(&hclog.StandardLoggerOptions{InferLevels: true})
	mc.Logger = stdlog.New(&limitedLines{
		to:          to,
		lines:       logging.Repeats{Every: logging.RepeatEvery},
		undecrypted: &g.Undecrypted,
	}, "", 0)
	keyring, err := memberlist.NewKeyring(nil, nil) // Rekey may fill it later
	if err == nil {
		err = install(keyring, g.ring())
	}
	if err != nil {
		return nil, fmt.Errorf("gossip keys: %w", err)
	}
	g.keyring, mc.Keyring = keyring, keyring
	mc.DeadNodeReclaimTime = time.Second
	mc.TCPTimeout = seedTimeout
	if err := bind(mc, cfg); err != nil {
		return nil, err
	}
	if p.Servers != nil {
		ms.setServers(p.Servers)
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
	g.guard = transport
	g.List = list
	g.Address = list.LocalNode().Address()
	g.Port = mc.BindPort
	if p.Keys != nil {
		p.Keys.Subscribe(func() {
			g.Rekey()
			g.UpdateSoon() // The metadata is signed with the keys.
		})
	}
	return g, nil
}

// WithPorts returns the addresses with DefaultPort added to those that have no port.
func WithPorts(join []string) []string {
	var out []string
	for _, a := range join {
		if _, _, err := net.SplitHostPort(a); err != nil {
			a = net.JoinHostPort(strings.Trim(a, "[]"), strconv.Itoa(DefaultPort))
		}
		out = append(out, a)
	}
	return out
}

// bind sets the addresses to listen on and to advertise. It looks up the host to advertise, because memberlist wants an
// IP address.
func bind(mc *memberlist.Config, cfg Config) error {
	host, port, err := SplitHostPort(cfg.Bind)
	if err != nil {
		return fmt.Errorf("gossip address: %w", err)
	}
	mc.BindAddr, mc.BindPort, mc.AdvertisePort = "", port, port
	if host != "" { // memberlist listens on all interfaces if this is a name
		ips := hostaddr.LookUp(context.Background(), cfg.Host, host)
		if len(ips) == 0 {
			return fmt.Errorf("gossip address %s has no IP address", host)
		}
		mc.BindAddr = ips[0].String()
	}
	host = cfg.Advertise
	if h, p, err := SplitHostPort(cfg.Advertise); err == nil {
		host, mc.AdvertisePort = h, p
	}
	ips := hostaddr.LookUp(context.Background(), cfg.Host, host)
	if len(ips) == 0 {
		return fmt.Errorf("gossip advertise address %s has no IP address: give -gossip-advertise-address one that has",
			host)
	}
	mc.AdvertiseAddr = ips[0].String()
	return nil
}

// SplitHostPort splits host:port, and returns an error unless the port is a number.
func SplitHostPort(address string) (host string, port int, err error) {
	host, p, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	port, err = strconv.Atoi(p)
	return host, port, err
}

// Update sends the current Meta of this replica to the others. It may block for a second.
func (g *Gossip) Update() {
	g.updating.Lock()
	defer g.updating.Unlock()
	if err := g.List.UpdateNode(leaveWait); err != nil {
		g.log.Warn("gossip: a change of this replica is not told yet", "error", err)
	}
}

// UpdateSoon calls Update in the background.
func (g *Gossip) UpdateSoon() { g.background.Go(g.Update) }

// Close tells the others that this replica leaves, and stops listening. It may block for a second.
func (g *Gossip) Close() error {
	if err := g.List.Leave(leaveWait); err != nil {
		g.log.Debug("gossip: no replica was told that this one leaves", "error", err)
	}
	defer g.background.Wait()
	return g.List.Shutdown()
}

// NodeMeta implements memberlist.Delegate.
func (g *Gossip) NodeMeta(int) []byte {
	me := g.ask.Describe()
	b, err := me.encode()
	if err != nil {
		return nil
	}
	if g.ask.Keys == nil || len(b) > maxUnsealed { // the others then know of it only by the cluster port
		return b
	}
	return seal(b, g.ask.Keys.Get(me.Cluster).Sign(signed(g.name, g.at, b)...))
}

// NotifyMsg implements memberlist.Delegate. It does nothing, because replicas send no messages by gossip.
func (*Gossip) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate. It returns none.
func (*Gossip) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate. It returns none.
func (*Gossip) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate. It does nothing.
func (*Gossip) MergeRemoteState([]byte, bool) {}

// NotifyJoin implements memberlist.EventDelegate. It is called under memberlist's lock.
func (g *Gossip) NotifyJoin(n *memberlist.Node) { g.observe(n) }

// NotifyUpdate implements memberlist.EventDelegate.
func (g *Gossip) NotifyUpdate(n *memberlist.Node) { g.observe(n) }

// NotifyLeave implements memberlist.EventDelegate.
func (g *Gossip) NotifyLeave(n *memberlist.Node) {
	g.members.setGone(n.Name)
	g.JoinSoon()
}

// observe hands a node that has appeared or changed on to Callbacks.Learn and to Members.
func (g *Gossip) observe(n *memberlist.Node) {
	m, err := decodeMeta(n.Meta)
	if err != nil {
		g.log.Warn("gossip: a node that is no replica of raftlookupd", "node", n.Name, "error", err)
		return
	}
	if g.deaf != nil && g.deaf() && m.ID != g.ask.Describe().ID {
		return
	}
	seen := Member{Meta: g.asListed(m), Node: n.Name, Gossip: n.Address(), Alive: true}
	if before := g.members.node(n.Name); !before.Alive || before.Cluster != m.Cluster {
		g.noteArrival(m)
	}
	g.ask.Learn(seen) // first, because Members wakes goroutines that dial the replica
	g.members.Put(seen)
}

// noteArrival makes a blank replica look at its join addresses again, because another replica has
// appeared or has joined a cluster.
func (g *Gossip) noteArrival(m Meta) {
	switch {
	case g.ask.Describe().Cluster != "":
	case m.Cluster != "":
		g.outdateSurvey()
	default:
		g.JoinSoon()
	}
}

// Answers reports whether the replica with this id answers a ping. It sends two, because a packet
// may be lost, and blocks until both are answered or have timed out.
func (g *Gossip) Answers(id string) bool {
	m, _ := g.members.Get(id)
	address, err := netip.ParseAddrPort(m.Gossip)
	if err != nil {
		return false
	}
	const times = 2
	answers := make(chan bool, times)
	for range times {
		go func() {
			_, err := g.List.Ping(m.Node, net.UDPAddrFromAddrPort(address))
			answers <- err == nil
		}()
	}
	first, second := <-answers, <-answers
	return first || second
}
