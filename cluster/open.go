package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/duties"
	"github.com/raftlookupd/raftlookupd/cluster/internal/elections"
	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/measure"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/report"
	"github.com/raftlookupd/raftlookupd/cluster/internal/view"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire"
	"github.com/raftlookupd/raftlookupd/cluster/internal/wire/intake"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// Open starts the replica of cfg.DataPath. It may block for seconds, because it reads the whole log and the newest
// snapshot. The caller must call Close. Open closes cfg.Listener if it fails, unless cfg is invalid. An ErrData says
// what is wrong with the data path.
func Open(cfg Config) (*Replica, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("configure replica: %w", err)
	}
	r := newReplica(cfg)
	if err := r.start(r.startSteps()); err != nil {
		return nil, err
	}
	return r, nil
}

// newReplica returns a replica that owns cfg.Listener and has not started anything.
func newReplica(cfg Config) *Replica {
	r := &Replica{cfg: cfg, log: cfg.Logger, measures: measure.New()}
	r.lifecycle.failure = make(chan error, 1)
	// the port has closed it if there is one
	r.lifecycle.atRelease(func() error { _ = cfg.Listener.Close(); return nil })
	return r
}

// start runs the steps in order. If one fails, start releases what the earlier ones acquired and
// returns the step's error, even if the release hangs, for example on a dead disk.
func (r *Replica) start(steps []func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return errors.Join(err, runWithin(closeWait, r.lifecycle.release))
		}
	}
	return nil
}

// startSteps returns the steps of Open.
func (r *Replica) startSteps() []func() error {
	return []func() error{
		r.openData, // first, because it tells whether this start continues a log
		r.begin,    // before any message, because each has the incarnation
		r.openPort, // before the announcement, because the other replicas may call back
		// before Raft, because a copied data path must not vote
		func() error { return r.announcer.announce(r.lifecycle.failure) },
		r.startRaft, // before gossip, because the others call a replica that gossip reports
		r.startGossip,
		r.createParts, // those that use all of the above
		r.startTasks,
	}
}

// begin creates what belongs to this start: its incarnation, its journal, and an empty registry.
func (r *Replica) begin() error {
	began := time.Now()
	start, err := beginStart(r.disk.data, r.disk.stores)
	if err != nil {
		return err
	}
	r.journal = journal.New(r.disk.data.ID, start.incarnation)
	r.journal.NoteCommit(2 * time.Since(began)) // the leader and a follower write one after another
	r.journal.LateClose = journal.LateClose{After: cmp.Or(r.cfg.hooks.closeAge, journal.CloseAge), Paused: r.cfg.paused}
	r.dispatcher = &dispatcher{
		data:     r.disk.data,
		stores:   r.disk.stores,
		registry: fsm.New(),
		book:     r.network.book,
		log:      r.log,
		journal:  r.journal,
		seen:     duties.NewSeen(),
		fail:     r.fail,
	}
	r.announcer = &announcer{
		cfg:      &r.cfg,
		start:    start,
		data:     r.disk.data,
		stores:   r.disk.stores,
		registry: r.dispatcher.registry,
		journal:  r.journal,
		members:  gossip.NewMembers(),
		fail:     r.fail,
		invited:  func(cluster string) error { return r.membership.Invited(cluster) },
	}
	r.announcer.left.Store(r.cfg.Left || r.disk.data.Identity().HasLeft() && len(r.cfg.Gossip.Join) == 0)
	r.overlay = newOverlay(r)
	r.sessions = newSessions(r)
	r.dispatcher.sessions = r.sessions
	// Once this first change is applied, so is everything that was committed before it.
	_, err = r.journal.Append(fsm.OpenReplica(r.disk.data.Name), nil)
	return err
}

// openPort opens the cluster port. Other replicas get answers to their greetings from now on, and
// Raft, batches and calls are served when everything has started.
func (r *Replica) openPort() error {
	port := wire.NewPort(r.cfg.Listener, r.announcer, r.log)
	port.Book, port.TLS, port.Keys, port.Cut = r.network.book, r.cfg.TLS, r.network.keys, r.cfg.Without.Replicas
	port.Book.Space, port.Book.Log, port.Connected = r.disk.stores.Space, r.log, r.announcer.connected
	r.network.port, r.announcer.port = port, port
	r.network.caller, r.network.calls = wire.NewClient(port), wire.NewServer(port, &r.network.handler, r.log)

	transport := wire.NewTransport(wire.NewStream(port, r.disk.data.ID), newRaftLogger(r.log, r.disk.data, port.Book))
	transport.Ended = func(id string) { r.network.succession.Ended(id) }
	holder := &transport.Holder
	holder.Open = func(index, term uint64) (io.ReadCloser, error) {
		return wire.OpenSnapshot(r.disk.stores.Snapshots, index, term)
	}
	holder.Book, holder.Log, transport.Fault = port.Book, r.log, r.cfg.hooks.fault
	r.network.transport, r.announcer.transport = transport, transport
	r.network.elections = elections.NewTimeout(r.disk.data.ID, transport, r.cfg.RaftTimeout, r.log)

	port.Handle[wire.KindJournal] = func(c net.Conn, from wire.Peer) { r.leader.ServeJournal(c, from) }
	for kind, most := range map[byte]int{wire.KindJournal: maxJournals, wire.KindCall: maxCalls} {
		limiter, serve := &intake.Limiter{Max: most, Known: transport.IsServer}, port.Handle[kind]
		port.Handle[kind] = func(c net.Conn, from wire.Peer) { serve(limiter.Admit(c, from.ID), from) }
	}
	r.lifecycle.atRelease(r.closePort)
	port.Serve()
	return nil
}

// createParts creates what works on the running Raft and gossip. After it the port serves other replicas.
func (r *Replica) createParts() error {
	d, n := r.dispatcher, &r.network
	r.view = &view.View{
		Host:          r.cfg.Host,
		Configuration: n.servers,
		Leadership:    n.leadership,
		Log:           r.log,
		Data:          r.disk.data,
		Stores:        r.disk.stores,
		Raft:          n.raft,
		Registry:      d.registry,
		Members:       r.announcer.members,
		Gossip:        n.gossip,
		Caller:        n.caller,
		Port:          n.port,
		Transport:     n.transport,
		Reader:        r.cfg.Reader,
		Paused:        r.cfg.paused,
		Applied:       &d.progress,
	}
	r.reads = reads.New(r.view, reads.Config{
		RaftTimeout:      r.cfg.RaftTimeout,
		IsolationTimeout: r.cfg.IsolationTimeout,
		ReadWait:         r.cfg.hooks.readWait,
	},
		r.announcer.start.at, r.journal, r.sessions, r.overlay)
	n.own = &own{
		Configuration: n.servers,
		data:          r.disk.data,
		log:           r.disk.stores.Log,
		raft:          n.raft,
		leadership:    n.leadership,
		applied:       &d.progress,
		divergences:   &d.divergences,
		reads:         r.reads,
		port:          n.port,
		transport:     n.transport,
	}
	r.view.FailureDetector = peers.NewFailureDetector(peers.DetectorConfig{
		ID:      r.disk.data.ID,
		Local:   n.own,
		Table:   n.book,
		Members: r.announcer.members,
		Pinger:  n.gossip,
		Asker:   n.caller,
	})
	r.leader = duties.New(r.view, r.cfg.leader(), d.seen, newHCLog(r.log), r.fail)
	r.membership = newMembership(r)
	r.leader.JoinsOtherCluster = r.membership.JoinsOtherCluster
	n.router, n.notifier = &router{view: r.view, leader: r.leader}, newCommitNotifier(r.view)
	n.succession, n.access = elections.NewSuccession(r.view), elections.NewAccess(r.view)
	r.disk.compactor = &compactor{stores: r.disk.stores, raft: n.raft, log: r.log}
	r.watcher = &report.Watcher{View: r.view, Closed: r.cfg.Without.Ports}
	r.reporter = &report.Reporter{
		View:      r.view,
		Journal:   r.journal,
		Sessions:  r.sessions,
		Started:   r.reads.Started,
		Temporary: r.cfg.Without.Disk,
		Needs:     append(slices.Clone(r.cfg.Gossip.Join), r.cfg.ClusterAdvertise),
		Overlay:   r.overlay,
		Describe:  r.cfg.Clients.Describe,
		Errors:    r.cfg.Errors,
	}
	n.keys.Changed = func() {
		n.port.DropUnproved()
		n.gossip.Rekey()
		n.port.Go(n.gossip.Update) // it is signed
	}
	handleCalls(&n.handler, r)
	close(n.port.Begun)
	r.log.Info("replica started",
		"name", r.disk.data.Name, "id", r.disk.data.ID, "incarnation", r.journal.Incarnation(),
		"data_path", r.disk.data.Dir, "cluster_address", r.cfg.Listener.Addr(), "gossip_address", n.gossip.Address)
	return nil
}
