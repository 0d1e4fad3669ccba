package views

import (
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/console/sampler"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Replica provides timestamps that are known only to the local replica and are not in the registry.
type Replica interface {
	// LastUpdate returns when a session last sent something, or the zero time for a session of
	// another replica.
	LastUpdate(session fsm.SessionKey) time.Time
	// Tombstone returns when the replica applied a tombstone, and when it expires.
	Tombstone(id uint64) (since, until time.Time)
}

// Source holds the data from which views are built.
type Source struct {
	State   *fsm.State
	Replica Replica
	Sampler *sampler.Sampler
	// Status tells which replicas are down and which nsqds are offline. The registry learns of a lost
	// replica only while there is a quorum.
	Status api.Status
	// Visible reports whether the client may read a topic. Visible is nil if the client may read
	// all topics.
	Visible func(topic string) bool
}

// builder builds the view for one request.
type builder struct {
	Source
	Query
	// past returns the indexed history. The index is built on first use, because the list of topics
	// does not need it.
	past func() *past
	// down holds the IDs of the replicas that do not respond.
	down map[string]bool
	// offline holds the names of the nsqds that the findings report as offline.
	offline map[string]bool
}

// Build returns the view that the query asks for. q.HasView must be true.
func Build(source Source, q Query) Views {
	b := &builder{
		Source:  source,
		Query:   q,
		past:    sync.OnceValue(func() *past { return newPast(source.State, source.Visible) }),
		down:    make(map[string]bool),
		offline: make(map[string]bool),
	}
	for _, m := range source.Status.Members {
		if !m.Alive {
			b.down[m.ID] = true
		}
	}
	for _, f := range source.Status.Findings {
		for _, n := range f.Offline {
			b.offline[n.Producer] = true
		}
	}
	var v Views
	q.view.build(b, &v)
	return v
}

func (b *builder) mayRead(topic string) bool { return b.Visible == nil || b.Visible(topic) }

func (b *builder) dashboard() *Dashboard {
	return &Dashboard{
		Activity: b.Sampler.Activity(),
		Topics:   b.topicCounts(b.deletedTopics()),
		Nsqds:    countNsqds(b.findNsqds(b.text)),
		Sessions: b.State.SessionCounts(),
		Events:   b.recentEvents(),
	}
}

func (b *builder) search() *Results {
	return &Results{
		Topics:   pageAcross(0, shortPage, b.findTopics(false), b.deletedTopics()),
		Channels: pageAcross(b.channelsFrom, shortPage, b.findChannels, b.matchingDeletedChannels()),
		Nsqds:    b.describeNsqds(pageOf(b.findNsqds(b.text), 0, shortPage)),
	}
}
