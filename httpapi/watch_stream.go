package httpapi

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// watcher is one stream of /watch. It keeps no queue of events: when a topic has changed, it sends the newest state of
// the topic. So a slow client skips older states and costs no memory. A client that does not take an event within the
// WriteTimeout is disconnected.
//
// The id of an event is an index up to which the client has everything. Of the topics that are sent together, only the
// last gets the new index; the others get the one before. So a client that resumes after any event misses nothing.
type watcher struct {
	s         *Server
	out       eventWriter
	cluster   string // its id, or "" for events whose ids are only numbers
	client    string // host:port from which it has connected
	changes   *fsm.Watcher
	all       bool            // it sends all topics, not only named ones
	gone      map[string]bool // named topics of which the client knows that they do not exist
	sentIndex uint64          // the client has everything up to this index
	sendAll   bool            // the client has nothing, and gets everything
	resyncs   bool            // before that the client must forget what it has
	stale     staleness
	visible   func(topic string) bool // whether the client may read it; nil if it may read all
	// authorize returns the present visible, or an error if the client may not read any more.
	authorize func() (visible func(topic string) bool, err error)
}

// The reasons for which a stream ends, besides errors of the connection.
var (
	errStopping = errors.New("the server stops")
	errNotReady = errors.New("this replica is not ready any more")
	errNotFresh = errors.New("this replica has lost the leader, and may be behind")
)

// run sends the topics, and then each change of them, until an error ends the stream.
func (c *watcher) run(ctx context.Context, topics []string, period time.Duration) error {
	heartbeat := time.NewTicker(period)
	defer heartbeat.Stop()
	_, again := c.stale.check(c.s.age()) // notes whether the replica is fresh at the beginning
	recheck := time.NewTimer(again)
	defer recheck.Stop()
	c.changes = c.s.cfg.Replica.Watch(watchKeys(topics)...)
	defer c.changes.Stop()
	c.all, c.gone = len(topics) == 0, make(map[string]bool)
	if err := c.out.begin(period); err != nil {
		return err
	}
	for first := true; ; first = false {
		if err := c.sendChanges(ctx, first); err != nil {
			return err
		}
		if err := c.await(ctx, heartbeat.C, recheck); err != nil {
			return err
		}
	}
}

// watchKeys returns the keys of the topics, or of any topic if there are none.
func watchKeys(topics []string) []fsm.WatchKey {
	if len(topics) == 0 {
		return []fsm.WatchKey{{Topic: fsm.AllTopics}}
	}
	keys := make([]fsm.WatchKey, len(topics))
	for i, name := range topics {
		keys[i].Topic = name
	}
	return keys
}

// await blocks until a topic has changed, and for the Interval at least. It sends heartbeats meanwhile.
func (c *watcher) await(ctx context.Context, heartbeat <-chan time.Time, recheck *time.Timer) error {
	interval := time.NewTimer(c.s.cfg.Watch.Interval)
	defer interval.Stop()
	changed, due := c.changes.C, interval.C
	for changed != nil || due != nil {
		select {
		case <-changed:
			changed = nil
		case <-due:
			due = nil
		case <-recheck.C:
			ends, again := c.stale.check(c.s.age())
			if ends {
				return errNotFresh
			}
			recheck.Reset(again)
		case <-heartbeat:
			if ok, _ := c.s.cfg.Replica.Ready(); !ok {
				return errNotReady // another replica may be
			}
			var err error
			if c.visible, err = c.authorize(); err != nil {
				return err // the client is told when it comes back
			}
			if err := c.out.comment("heartbeat"); err != nil {
				return err
			}
		case <-c.s.stopping:
			return errStopping
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// sendChanges sends what the client does not have yet.
func (c *watcher) sendChanges(ctx context.Context, first bool) error {
	state, changed := c.changes.Take()
	index := state.Index()
	names, err := c.names(state, changed)
	if err != nil {
		return err
	}
	if c.visible != nil {
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !c.visible(name) })
	}
	ready := first || c.sendAll
	for i, name := range names {
		if i > 0 && i%watchPage == 0 {
			if state, err = c.s.cfg.Replica.ReadFresh(ctx, consistency.Local, ""); err != nil {
				return err
			}
			state = state.Committed() // a resuming client would not be told if the rest is lost
		}
		id := c.sentIndex
		if i == len(names)-1 && !ready {
			id = index
		}
		if err := c.sendTopic(id, state, name); err != nil {
			return err
		}
	}
	if ready {
		if err := c.event(index, "ready", appendIndex([]byte("{"), index), []byte("}")); err != nil {
			return err
		}
	}
	c.sentIndex, c.sendAll = index, false
	if len(names) == 0 && !ready {
		return nil
	}
	return c.out.flush()
}

// names returns the topics to send. changed are the topics of the stream that have changed.
func (c *watcher) names(state *fsm.State, changed []string) ([]string, error) {
	if !c.sendAll {
		if names, known := c.changedTopics(state, changed); known {
			return names, nil
		}
		c.sendAll, c.resyncs = true, true
	}
	if c.resyncs {
		if err := c.resync(); err != nil {
			return nil, err
		}
	}
	if c.all {
		return state.ModifiedSince(0), nil
	}
	return changed, nil // every topic: this is the first Take, or the one after a Restore
}

// changedTopics returns the topics that have changed after sentIndex. They are not known if that index is too old, or
// of a log that was lost.
func (c *watcher) changedTopics(state *fsm.State, changed []string) (names []string, known bool) {
	if state.Index() < c.sentIndex {
		return nil, false
	}
	if c.all {
		names, known = state.ChangedSince(c.sentIndex)
		if !known && state.Modified(fsm.WatchKey{Topics: true}) <= c.sentIndex {
			return state.ModifiedSince(c.sentIndex), true // no topic was deleted
		}
		// A deleted topic may leave a channel behind. The end of that channel is no event.
		names = slices.DeleteFunc(names, func(name string) bool {
			_, ok := state.Lookup(name)
			return !ok && state.Modified(fsm.WatchKey{Topic: name}) <= c.sentIndex
		})
		return names, known
	}
	for _, name := range changed {
		if state.Modified(fsm.WatchKey{Topic: name}) > c.sentIndex {
			if _, ok := state.Lookup(name); ok || !c.gone[name] {
				names = append(names, name)
			}
		}
	}
	return names, true
}

// resync tells the client to forget what it has. The ids are 0 from then on until everything was sent, so that a client
// that resumes before that gets everything.
func (c *watcher) resync() error {
	c.sentIndex, c.resyncs = 0, false
	clear(c.gone)
	return c.event(0, "resync", []byte("{}"), nil)
}

func (c *watcher) sendTopic(id uint64, state *fsm.State, name string) error {
	select {
	case <-c.s.stopping:
		return errStopping
	default:
	}
	head := append([]byte(`{"topic":`), encodeKnown(name)...)
	head = appendIndex(append(head, ','), state.Modified(fsm.WatchKey{Topic: name}))
	body := c.s.Networks.TranslatedLookup(c.client, state, name).Body
	if body != nil {
		delete(c.gone, name)
	} else {
		if !c.all {
			c.gone[name] = true
		}
		return c.event(id, "gone", head, []byte("}"))
	}
	return c.event(id, "topic", append(head, ','), body[1:]) // body is an object with members
}

func (c *watcher) event(index uint64, kind string, head, tail []byte) error {
	return c.out.event(cursorAt(c.cluster, index), kind, head, tail)
}

func appendIndex(b []byte, index uint64) []byte {
	return strconv.AppendUint(append(b, `"index":`...), index, 10)
}

// staleRecheck is how long a stream waits for a second check before it ends at a stale replica. The process may have
// been paused, and its replica fresh a moment later.
const staleRecheck = 250 * time.Millisecond

// staleness decides when a stream ends because its replica is stale. A stream that begins at a stale replica goes on if
// its client has named no limit. Otherwise the client would connect again and again while no replica is fresh.
type staleness struct {
	limit     time.Duration
	requested bool // the client has named the limit
	wasFresh  bool // the replica has been fresh during the stream
	wasStale  bool // it was stale at the last check
}

// refuse reports whether no stream may begin at that age of the replica's state. A negative age is unknown.
func (f *staleness) refuse(age time.Duration) bool { return f.requested && isTooStale(age, f.limit) }

// check reports whether the stream must end at that age, and returns the time until the next check.
func (f *staleness) check(age time.Duration) (ends bool, again time.Duration) {
	if !isTooStale(age, f.limit) {
		f.wasFresh, f.wasStale = true, false
		return false, max(f.limit-age, staleRecheck)
	}
	ends = f.wasStale && (f.wasFresh || f.requested)
	f.wasStale = true
	return ends, staleRecheck
}
