package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/gossip"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// probeWait is how long Probe waits for a replica's answer, see Book.Wait. Gossip's own ping takes about as long.
const probeWait = 400 * time.Millisecond

// muteFor is for how long Probe does not ask gossip again about a replica that did not answer gossip's last ping.
const muteFor = 5 * time.Second

// Lookout decides which replicas are alive, and asks them how they do. It goes by the results of
// calls in the Book, by what gossip reports, and by what other replicas have heard. Its methods may
// be called from any goroutine.
type Lookout struct {
	Sources
	surveys surveys
	heard   heard
}

// Sources is what a Lookout goes by.
type Sources struct {
	ID      string // of this replica
	Own     Own
	Book    *Book
	Members *gossip.Members
	Pinger  Pinger
	Asker   Asker
}

// Own answers for this replica. Its methods must not block.
type Own interface {
	Stats() Stats
	ClusterID() string          // "" for none
	ServerIDs() map[string]bool // of all servers in Raft's configuration
}

// Pinger has gossip ping a replica, and reports whether that answers. It may block for some 100 ms.
type Pinger interface{ Answers(id string) bool }

// Asker asks a replica for its Stats, and for what it has just heard of others. It records in the
// Book whether the replica answers.
type Asker interface {
	Stats(ctx context.Context, id string, about ...string) (Stats, error)
}

// NewLookout returns a Lookout. Survey needs Run.
func NewLookout(s Sources) *Lookout { return &Lookout{Sources: s, surveys: newSurveys()} }

// Seen is what is known of a replica after it was asked.
type Seen struct {
	Liveness
	Stats Stats // zero when neither it nor another replica has told them lately
	Last  Stats // as they were heard last
}

// Listed returns the ids of all servers, and of all other replicas that gossip reports as alive.
func (l *Lookout) Listed() (ids []string) {
	servers := l.Own.ServerIDs()
	for id := range servers {
		ids = append(ids, id)
	}
	for _, m := range l.Members.All() {
		if m.Alive && !servers[m.ID] {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Probe asks the replica with the given id for its Stats, and decides whether it is alive. If the replica seems dead
// although gossip reports it as alive, Probe has gossip ping it, because gossip's list may be 20 s old.
// Probe blocks for less than a second with the default -raft-timeout.
func (l *Lookout) Probe(ctx context.Context, id string) Seen {
	if id == l.ID {
		return Seen{Liveness: l.LivenessOf(id), Stats: l.Own.Stats()}
	}
	ctx, cancel := context.WithTimeout(ctx, l.Book.Wait(probeWait))
	defer cancel()
	about := l.unanswered()
	s, err := l.Asker.Stats(ctx, id, about...) // the book has the error
	if err == nil {
		s = l.heard.note(id, s, about)
	}
	if calls := l.Book.results(id); calls.mayBeDead(time.Now()) && time.Since(calls.pingFailed) > muteFor &&
		l.SeenByGossip(id) {
		l.Book.setPing(id, l.Pinger.Answers(id))
	}
	return Seen{Liveness: l.LivenessOf(id), Stats: s}
}

// unanswered returns the ids of the servers that do not answer this replica, though their processes may live.
func (l *Lookout) unanswered() (ids []string) {
	for id := range l.Own.ServerIDs() {
		if l.Refusal(id) != "" {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Refusal returns why another replica does not accept calls of this one though its process may
// live, as in findings.Report. It returns "" if it does.
func (l *Lookout) Refusal(id string) string {
	calls := l.Book.results(id)
	why := calls.refused(time.Now())
	if why == findings.Silent && l.heard.livesSince(id, calls.since) {
		return findings.Partition
	}
	return why
}

// LivenessOf decides whether the replica with the given id is alive, from what is known already. It does not block.
func (l *Lookout) LivenessOf(id string) Liveness {
	if id == l.ID {
		return Liveness{State: Alive, Health: api.HealthHealthy}
	}
	calls, word := l.Book.results(id), l.gossipWord(id)
	word.hears = word.hears && calls.pingFailed.IsZero()
	return judgeLiveness(time.Now(), calls, word)
}

// gossipWord returns what gossip reports about the replica with the given id.
func (l *Lookout) gossipWord(id string) gossipWord {
	m, known := l.Members.Get(id)
	return gossipWord{hears: known && m.Alive && m.IsOf(l.Own.ClusterID()), gone: m.Gone}
}

// SeenByGossip reports whether gossip reports the replica with the given id as alive and not as part of another
// cluster.
func (l *Lookout) SeenByGossip(id string) bool { return l.gossipWord(id).hears }

// CheckDead probes the replica with the given id and returns an error unless it is dead.
func (l *Lookout) CheckDead(ctx context.Context, id string) error {
	if seen := l.Probe(ctx, id); seen.State != Dead {
		return fmt.Errorf("%w: %s", errNotDead, seen.Health)
	}
	return nil
}

// errNotDead means that a replica is alive, or may only be paused or cut off.
var errNotDead = errors.New("the replica is not known to be dead")

// About returns what the replicas with these ids have told this one lately.
func (l *Lookout) About(ids []string) map[string]Stats { return l.heard.about(ids) }
