package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/limits"
	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/cluster/internal/reads"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// newSessions returns the table of nsqd sessions. No session is added to the table before Open
// returns.
func newSessions(
	cfg Config,
	j *journal.Journal,
	space *storage.Space,
	limiter *limits.Limiter,
	endings *sessionEndings,
) *local.Sessions {
	settings := local.SessionConfig{
		RegisterWindow:  cfg.Limits.RegisterWindow,
		CommitTimeout:   cfg.CommitTimeout,
		ReplicaGrace:    cfg.ReplicaGrace,
		InactiveTimeout: cfg.InactiveTimeout,
		Mode:            cfg.Mode,
	}
	if cfg.max() != (limits.Max{}) { // Without limits, keep the check off the REGISTER path.
		settings.Admit = limiter.Admit
		settings.Rejected = func(s *Session, nsqd fsm.ProducerKey, c fsm.Change, err error) {
			limiter.Rejected(s, nsqd, c, err)
		}
		settings.Unregistered = limiter.Unregistered
	}
	return local.NewSessions(settings, j, space, endings.facts)
}

// watchIsolation runs reads.Reads.WatchIsolation. With the overlay, an isolated replica keeps its nsqds.
func (r *Replica) watchIsolation(ctx context.Context) error {
	if r.local.Overlays() {
		return r.reads.WatchIsolation(ctx, nil)
	}
	return r.reads.WatchIsolation(ctx, r.sessions.EvictAll)
}

// Session represents the connection of one nsqd.
type Session = local.Session

// OpenSession starts the session of an nsqd that has connected to this replica. OpenSession waits
// for a commit only if the producer info is 4 KiB or larger, and then for no longer than the commit
// timeout. evict must close the nsqd's connection without blocking. The callback may be called
// concurrently and more than once.
//
// If Admits is false, the error is api.ErrDiskFull, api.ErrLeft, api.ErrIsolated or
// api.ErrLeaderSilent. Any other error means that the producer info is invalid, or that there is no
// room for another session.
func (r *Replica) OpenSession(info fsm.ProducerInfo, evict func()) (*Session, error) {
	if err := r.nsqdRejection(); err != nil {
		return nil, err
	}
	return r.sessions.Open(info, evict)
}

// Admits reports whether this replica accepts nsqds. It does not block.
func (r *Replica) Admits() bool { return r.nsqdRejection() == nil }

// LastUpdate returns when a session last sent a PING. It returns the zero time if the session is
// not connected to this replica.
func (r *Replica) LastUpdate(k fsm.SessionKey) time.Time {
	if k.Replica != r.data.ID {
		return time.Time{}
	}
	if s := r.sessions.Get(k.Number); s != nil && r.journal.Owns(k.Replica, k.Incarnation) {
		return s.Pinged()
	}
	return time.Time{}
}

// nsqdRejection returns why this replica is rejecting nsqds, or nil if it accepts them.
func (r *Replica) nsqdRejection() error {
	f := nsqdFacts{left: r.self.left.Load()}
	if !r.local.Overlays() { // The overlay serves nsqds without a disk or a leader.
		f.diskFull = r.stores.Space.Full() != nil
		f.isolated = r.reads.IsIsolated()
	}
	if f.isolated {
		f.connected = r.reads.ConnectedToLeader()
		f.leaderKnown = r.leadership.Term().HasLeader()
	}
	return f.rejection()
}

// nsqdFacts holds the facts that decide whether a replica accepts nsqds.
type nsqdFacts struct {
	diskFull bool
	// left is true if the replica is leaving or has left its cluster.
	left bool
	// isolated is true if WatchIsolation last found the replica isolated.
	isolated bool
	// connected is true if the replica is the leader or is connected to the leader right now.
	connected   bool
	leaderKnown bool
}

// rejection returns why the replica rejects nsqds, or nil if it accepts them. A live connection to
// the leader overrides the isolated field, because WatchIsolation may take several hundred
// milliseconds to notice the connection.
func (f nsqdFacts) rejection() error {
	switch {
	case f.diskFull:
		return api.ErrDiskFull
	case f.left:
		return api.ErrLeft
	case !f.isolated || f.connected:
		return nil
	case f.leaderKnown:
		return api.ErrLeaderSilent
	}
	return api.ErrIsolated
}

// sessionEndings gathers the facts that local.EndOf needs when an nsqd disconnects. EndOf uses
// them to decide whether the session ends immediately or becomes an orphan.
type sessionEndings struct {
	raftTimeout time.Duration
	paused      func(since time.Time) bool
	raft        interface{ LastContact() time.Time }
	servers     *servers.Configuration
	leadership  *servers.Leadership
	reads       *reads.Reads
	journal     *journal.Journal
	left        *atomic.Bool

	// lastUnready is the last time that Ready returned false after this replica had caught up. It
	// is nil if that has never happened.
	lastUnready atomic.Pointer[time.Time]
}

// facts returns the current facts. It does not block.
func (e *sessionEndings) facts() local.EndFacts {
	now := time.Now()
	recent := local.RecentContact(e.raftTimeout)
	unready := e.lastUnready.Load()
	term := e.leadership.Term()
	return local.EndFacts{
		Leads:    term.Own,
		Leader:   term.HasLeader(),
		Contact:  now.Sub(e.raft.LastContact()),
		Recent:   recent,
		Isolated: e.reads.IsIsolated(),
		Leaving:  e.left.Load() || e.servers.Removed(),
		Lost:     e.journal.IsLost(),
		Unready:  unready != nil && now.Sub(*unready) <= recent,
		Paused:   e.paused(now.Add(-recent)),
	}
}
