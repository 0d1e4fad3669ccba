package cluster

import (
	"cmp"
	"context"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// OpenSession begins the session of an nsqd that has connected to this replica. It does not wait for a commit, unless
// the info is large (4 KiB or more); then it blocks for the commit timeout at most. evict closes the connection. It
// must not block, and may be called from any goroutine, more than once.
//
// The error is api.ErrDiskFull, api.ErrLeft, api.ErrIsolated or api.ErrUnanswered if Admits returns false, or says why
// this info or any further one is refused.
func (r *Replica) OpenSession(info fsm.ProducerInfo, evict func()) (*journal.Session, error) {
	if err := r.refusesNsqds(); err != nil {
		return nil, err
	}
	return r.sessions.Open(info, evict)
}

// Admits reports whether this replica accepts nsqds. It does not block.
func (r *Replica) Admits() bool { return r.refusesNsqds() == nil }

// LastUpdate returns when the session last sent a PING. It returns the zero time if the session's
// connection is not one of this replica.
func (r *Replica) LastUpdate(k fsm.SessionKey) time.Time {
	if k.Replica != r.view.Data.ID {
		return time.Time{}
	}
	if s := r.sessions.Get(k.Number); s != nil && r.journal.Owns(k.Replica, k.Incarnation) {
		return s.Pinged()
	}
	return time.Time{}
}

// refusesNsqds returns why this replica accepts no nsqds, or nil if it does.
func (r *Replica) refusesNsqds() error {
	f := nsqdFacts{
		diskFull: r.view.Stores.Space.Full() != nil,
		left:     r.announcer.left.Load(),
		isolated: r.view.Isolated.Load() && !r.overlay.On(),
	}
	if f.isolated {
		f.connected, f.leaderKnown = r.reads.ConnectedToLeader(), r.view.Term().HasLeader()
	}
	return f.refusal()
}

// nsqdFacts are the values that decide whether a replica accepts nsqds.
type nsqdFacts struct {
	diskFull bool
	left     bool // it is leaving or has left its cluster
	// at WatchIsolation's last look, there had been no leader for the isolation timeout; false with an overlay
	isolated    bool
	connected   bool // it is the leader, or connected to the leader now
	leaderKnown bool
}

// refusal returns nil if the replica accepts nsqds. A leader that is connected now counts at once,
// because WatchIsolation may notice it some hundred milliseconds later.
func (f nsqdFacts) refusal() error {
	switch {
	case f.diskFull:
		return api.ErrDiskFull
	case f.left:
		return api.ErrLeft
	case !f.isolated || f.connected:
		return nil
	case f.leaderKnown:
		return api.ErrUnanswered
	}
	return api.ErrIsolated
}

// endFacts returns the values by which journal.EndOf decides how a session ends. It does not block.
func (r *Replica) endFacts() journal.EndFacts {
	now, recent := time.Now(), journal.RecentContact(r.cfg.RaftTimeout)
	unready, term := r.lifecycle.lastUnready.Load(), r.view.Term()
	return journal.EndFacts{
		Leads:    term.Own,
		Leader:   term.HasLeader(),
		Contact:  now.Sub(r.view.Raft.LastContact()),
		Recent:   recent,
		Isolated: r.view.Isolated.Load(),
		Leaving:  r.announcer.left.Load() || r.view.Removed(),
		Lost:     r.journal.IsLost(),
		Unready:  unready != nil && now.Sub(*unready) <= recent,
		Paused:   r.cfg.paused(now.Add(-recent)),
	}
}

// changeWait is how long Change waits until a change is applied, if commits are fast. It is shorter
// than the 5 s after which nsqadmin gives up (nsqio/nsq, apps/nsqadmin/main.go,
// -http-client-request-timeout).
const changeWait = 3 * time.Second

// changeResult gets the result of a change.
type changeResult chan error

// Complete implements journal.Completer.
func (c changeResult) Complete(_ uint64, err error) { c <- err }

// Change proposes a change of an HTTP client, and blocks until it is committed and applied here,
// for 3 s at most. While commits take long, it waits for up to 10 s, as some clients do. An error
// of package fsm means that the registry refused the change, and api.ErrRefused that a replica is
// too old for it. After api.ErrNoLeader and api.ErrNotCommitted it may still be committed.
func (r *Replica) Change(ctx context.Context, c fsm.Change) error {
	switch {
	case r.announcer.left.Load(): // it may restart before the change is applied
		return api.ErrNoLeader
	case r.view.Stores.Space.Full() != nil:
		return api.ErrDiskFull
	}
	if needed, inForce := c.Kind.Format(), r.view.Registry.Head().Format(); needed > inForce {
		return api.Errorf(api.ErrRefused,
			"this needs format %d of log entries, and format %d is in force: upgrade every replica first; "+
				"'lookupctl members' shows their versions", needed, inForce)
	}
	queued, err := r.admit(c, 0)
	if err != nil {
		return err
	}
	done := make(changeResult, 1)
	number, err := r.journal.AppendForClient(c, done)
	queued(number)
	if err != nil {
		return err
	}
	r.journal.Hurry(number)
	began, due := time.Now(), time.NewTimer(changeWait)
	defer due.Stop()
	for {
		select {
		case err := <-done:
			r.journal.Ack(number)
			return r.dispatcher.deletions.ignoreRepeated(err, c, time.Now())
		case <-due.C:
			r.journal.NoteCommit(time.Since(began))
			if left := r.journal.CommitWait(changeWait) - time.Since(began); left > 0 && r.view.Term().HasLeader() {
				due.Reset(left)
				continue
			}
		case <-ctx.Done():
		}
		if !r.view.Term().HasLeader() {
			return api.ErrNoLeader
		}
		return api.ErrNotCommitted
	}
}

// Read returns the newest committed state of the registry here. It waits, for 250 ms at most, until
// the changes of a topic are applied for which clients of this replica were answered OK. With "" it
// waits for those of all topics. It returns api.ErrNotReady if this replica has not caught up since
// its start.
func (r *Replica) Read(ctx context.Context, topic string) (*fsm.State, error) {
	return r.reads.Read(ctx, topic)
}

// ReadFresh waits until this replica has applied everything that a read must include at the given level, and returns
// the newest state. topic is "" for a read of several topics. It blocks for a second at most. It returns
// api.ErrNoLeader or api.ErrNotConfirmed if it cannot find out in time what to wait for.
//
// With Limits.Overlay, a state of the level local also has changes that no majority has committed in time. These are
// the changes that this replica has answered OK.
func (r *Replica) ReadFresh(ctx context.Context, level consistency.Level, topic string) (*fsm.State, error) {
	if r.overlay == nil || level != consistency.Local {
		return r.reads.ReadFresh(ctx, level, topic)
	}
	if s := r.overlay.State(); s != nil {
		return s, nil
	}
	acked := r.journal.AckedFor(topic)
	s, err := r.Read(ctx, topic)
	if err != nil || ctx.Err() != nil {
		return s, err
	}
	if me, _ := s.Replica(r.view.Data.ID); me.Last < acked { // it has waited in vain
		return cmp.Or(r.overlay.Start(), s), nil
	}
	return s, nil
}

// FreshAsOf returns the time as of which this replica is fresh: it has applied everything that was committed by then.
// What is read from the registry after the call is at least as fresh. FreshAsOf returns the zero time if the replica
// has not caught up since its start. It does not block.
func (r *Replica) FreshAsOf() time.Time { return r.reads.FreshAsOf() }

// indexWait is how long Fingerprint waits for an index.
const indexWait = time.Second

// Fingerprint returns the fingerprint that the registry had after all entries up to index, and that index. For index 0
// it uses the newest entry. It blocks for a second at most if the index is not applied yet, and then returns
// api.ErrNotReached. It returns fsm.ErrIndexTooOld if the fingerprint is forgotten.
func (r *Replica) Fingerprint(ctx context.Context, index uint64) (at uint64, fp fsm.Fingerprint, err error) {
	if index == 0 {
		s := r.view.Registry.Head()
		return s.Index(), s.Fingerprint(), nil
	}
	if r.network.own.appliedIndex() < index {
		ctx, cancel := context.WithTimeout(ctx, indexWait)
		defer cancel()
		if r.view.Applied.Wait(ctx, index) != nil {
			return 0, fsm.Fingerprint{}, api.ErrNotReached
		}
	}
	fp, err = r.view.Registry.FingerprintAt(index)
	return index, fp, err
}

// Watch returns a Watcher for changes of parts of the registry; see fsm.Registry.Watch. It does not block.
func (r *Replica) Watch(keys ...fsm.WatchKey) *fsm.Watcher { return r.view.Registry.Watch(keys...) }

// create creates a topic, or a channel unless that is "". It ignores names that an nsqlookupd takes and nsqds do not.
func create(ctx context.Context, r *Replica, topic, channel string) error {
	switch {
	case !fsm.ValidName(topic) || channel != "" && !fsm.ValidName(channel):
		return nil
	case channel == "":
		return r.Change(ctx, fsm.CreateTopic(topic))
	}
	return r.Change(ctx, fsm.CreateChannel(topic, channel))
}
