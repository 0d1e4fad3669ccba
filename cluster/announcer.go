package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	// announceTimeout bounds the announcement to one replica. It is longer than a probe takes, because that replica may
	// first have to ask whether an earlier start of this one still answers.
	announceTimeout = 700 * time.Millisecond
	// announceRetry is the time between two attempts to announce this start to a replica.
	announceRetry = 2 * time.Second
)

// errDataRefused means that the data path does not hold the newest history of this replica's id.
var errDataRefused = errors.New("this replica's data path is refused by its cluster")

// announcer tells the other replicas about this start. It implements wire.Local, and each greeting on the cluster port
// sends its Hello.
//
// The other replicas remember each start. So they notice if a data path was copied or replaced by an older one, and
// refuse it: see peers.Table.
type announcer struct {
	cfg      *Config
	start    start
	data     *storage.DataPath
	stores   *storage.Stores
	registry *fsm.Registry
	journal  *journal.Journal
	members  *gossip.Members
	invited  func(cluster string) error // see membership.Membership.Invited
	fail     func(error)                // closes this replica

	port      *wire.Port
	transport *wire.Transport
	gossip    atomic.Pointer[gossip.Gossip] // nil until it has started, which is later than the port

	left atomic.Bool // this replica is leaving or has left its cluster: no leader may add it
}

// start is what makes a start of a replica different from all others.
type start struct {
	at          time.Time
	incarnation uint64
	starts      storage.Starts // this one, and those that it descends from
	lastIndex   uint64         // the last one on disk
}

// beginStart makes the number and the incarnation of this start durable.
func beginStart(data *storage.DataPath, stores *storage.Stores) (s start, err error) {
	if s.incarnation, err = data.NextIncarnation(); err != nil {
		return s, storage.DataError(data.Dir, "%w", err)
	}
	if s.lastIndex, err = stores.LastIndex(); err != nil {
		return s, err
	}
	var identity errgroup.Group // both writes at the same time, because some disks are slow
	identity.Go(func() error { return data.Update(func(me *storage.Identity) { me.Incarnation = s.incarnation }) })
	s.starts, err = data.CountStart()
	err = errors.Join(err, identity.Wait(), data.RemoveLeftovers())
	s.at = time.Now()
	return s, err
}

// Self implements wire.Local.
func (a *announcer) Self() wire.Peer { return wire.Peer{ID: a.data.ID, Cluster: a.data.Cluster()} }

// Invited implements wire.Local.
func (a *announcer) Invited(cluster string) error { return a.invited(cluster) }

// IsServer implements wire.Local. It returns true until Raft has started, because the replica may be one.
func (a *announcer) IsServer(id string) bool {
	return a.transport.Holder.Server.Load() == nil || a.transport.IsServer(id)
}

// meta returns what gossip tells others about this replica.
func (a *announcer) meta() gossip.Meta {
	host, port, err := gossip.SplitHostPort(a.cfg.ClusterAdvertise)
	if err != nil {
		host, port = a.cfg.ClusterAdvertise, a.cfg.Listener.Addr().(*net.TCPAddr).Port
	}
	newest := a.start.starts.NewestStart()
	return gossip.Meta{
		ID:          a.data.ID,
		Incarnation: a.journal.Incarnation(),
		Name:        a.data.Name,
		Cluster:     a.data.Cluster(),
		Version:     a.cfg.Version,
		Expect:      a.data.Identity().Expects(a.cfg.BootstrapExpect),
		Reader:      a.cfg.Reader,
		Left:        a.left.Load(),
		Host:        a.cfg.Clients.Host,
		TCP:         a.cfg.Clients.TCP,
		HTTP:        a.cfg.Clients.HTTP,
		ClusterHost: host,
		ClusterPort: port,
		Format:      a.cfg.knownFormat(),
		InForce:     a.registry.Head().Format(),
		Start:       newest.Number,
		Nonce:       newest.Nonce,
		TLS:         a.cfg.TLS.Use(),
	}
}

// Hello implements wire.Local.
func (a *announcer) Hello() peers.Hello {
	me, address := a.meta(), ""
	if g := a.gossip.Load(); g != nil {
		address = g.Address
	}
	h := peers.Hello{
		Replica:   peers.Announced(me, address),
		Starts:    a.start.starts,
		Last:      a.start.lastIndex,
		Address:   me.ClusterAddress(),
		Reader:    &me.Reader,
		GossipKey: a.port.Keys.Gossip().Used(),
	}
	// Raft may have acknowledged new entries already, and a shorter log than that looks like an older copy.
	if last, err := a.stores.Log.LastIndex(); err == nil {
		h.Last = max(h.Last, last)
	}
	return h
}

// DataRefused implements wire.Local. It closes all connections at once, because a vote of this replica might elect a
// leader that lacks an acknowledged change.
func (a *announcer) DataRefused(reason string) {
	a.port.HangUp()
	a.fail(fmt.Errorf("%w: %s", errDataRefused, reason))
}

// announce announces this start to all known replicas. It returns the error that comes from refused
// if one of them refuses the data path. It blocks for announceTimeout at most, and ignores replicas
// that do not answer.
func (a *announcer) announce(refused <-chan error) error {
	var wg sync.WaitGroup
	for _, known := range a.port.Book.All() {
		wg.Go(func() { a.announceTo(context.Background(), known.ID) })
	}
	wg.Wait()
	select {
	case err := <-refused:
		return err
	default:
		return nil
	}
}

// announceToMembers announces this start to each replica of this cluster for which gossip reports a
// new start, or whose IP address is not known. The greeting also records these in the book.
// announceToMembers runs until the context ends.
func (a *announcer) announceToMembers(ctx context.Context) error {
	t := time.NewTicker(announceRetry)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		case <-a.port.Book.NewStart:
		}
		var wg sync.WaitGroup
		for _, m := range a.members.All() {
			known := a.port.Book.Get(m.ID)
			if m.ID == a.data.ID || !m.Alive || m.Cluster != a.data.Cluster() || m.Cluster == "" ||
				!known.HasNewStart() && !a.port.Book.LacksIP(m.ID) {
				continue
			}
			wg.Go(func() { a.announceTo(ctx, m.ID) })
		}
		wg.Wait()
	}
}

// announceTo exchanges greetings with the replica that has the given id.
func (a *announcer) announceTo(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, a.port.Book.ScaleTimeout(announceTimeout))
	defer cancel()
	if c, err := a.port.Reach(ctx, wire.KindCall, id); err == nil {
		_ = c.Close()
	}
}

// connected makes gossip join a replica that has a connection with this one, but that gossip does not report.
func (a *announcer) connected(id string) {
	g := a.gossip.Load()
	if m, known := a.members.Get(id); g != nil &&
		!(known && m.Alive && (m.Cluster == "" || m.Cluster == a.data.Cluster())) {
		g.JoinSoon()
	}
}

// announceFormat updates the gossip about this replica whenever another format of log entries is in
// force. It runs until the context ends.
func (a *announcer) announceFormat(ctx context.Context) error {
	var announced uint64
	await.Tick(ctx, duties.RaiseEvery, func(time.Duration) {
		if inForce := a.registry.Head().Format(); inForce != announced {
			announced = inForce
			a.gossip.Load().Update()
		}
	})
	return nil
}
