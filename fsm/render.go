package fsm

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tidwall/btree"
)

// Lookup returns the JSON body of /lookup for a topic, or false if the topic does not exist. The
// body may be cached until the topic changes, so the caller must not modify it.
func (s *State) Lookup(name string) ([]byte, bool) {
	if body, _ := s.LookupModified(name); body != nil {
		return body.JSON, true
	}
	return nil, false
}

// Modified returns the index of the last entry that changed the resource identified by key. For a
// topic that does not exist, Modified returns the index of the last change to the list of topics.
func (s *State) Modified(key WatchKey) uint64 {
	s = s.Committed()
	switch {
	case key.Nodes:
		return s.allNodes.modifiedIndex
	case key.Topics:
		return s.allTopics.modifiedIndex
	case key.All || key.Topic == AllTopics:
		return s.index
	}
	if t, ok := s.topics.Get(key.Topic); ok {
		return t.modifiedIndex
	}
	return s.allTopics.modifiedIndex
}

// LookupModified combines Lookup and Modified for one topic in a single search. The body is nil if
// the topic does not exist.
func (s *State) LookupModified(name string) (body *LookupBody, modified uint64) {
	body, modified = s.lookup(name)
	if s.committedState != nil {
		modified = s.Modified(WatchKey{Topic: name})
	}
	return body, modified
}

func (s *State) lookup(name string) (body *LookupBody, modified uint64) {
	if name == AllTopics {
		if all := s.StreamLookupAll(nil); all != nil {
			body = &LookupBody{JSON: all.Bytes()}
		}
		return body, s.index
	}
	t, known := s.topics.Get(name)
	if !known {
		return nil, s.allTopics.modifiedIndex
	}
	if !t.isRegistered {
		return nil, t.modifiedIndex
	}
	if body := t.cache.lookup.Load(); body != nil {
		return body, t.modifiedIndex
	}
	producers := s.visibleSessions(t)
	body = renderLookup(t.channels.names(), producers, infoJSONOf, len(producers))
	if s.canCacheLookups(producers) {
		t.cache.lookup.Store(body)
	}
	return body, t.modifiedIndex
}

func infoJSONOf(s *session) []byte { return s.infoJSON }

// visibleSessions returns the primary session of each producer that /lookup lists for t. A producer
// is listed if it has an active session that holds the topic, and is not tombstoned for the topic.
func (s *State) visibleSessions(t *topic) []*session {
	found := make([]*session, 0, len(t.holders.sortedHolders()))
	// The producers come in order, so each search can start where the last one ended.
	var wanted producer
	var hint btree.PathHint
	for k, holders := range t.holders.byProducer() {
		wanted.key = k
		if p, _ := s.producers.GetHint(&wanted, &hint); p.activeIn(holders) && t.tombstone(k) == 0 {
			found = append(found, p.primary())
		}
	}
	return found
}

// visibleAnywhere returns the primary session of each producer that /lookup lists for at least one
// topic.
func (s *State) visibleAnywhere() []*session {
	found := make(map[*session]bool)
	for t := range s.existingTopics(nil) {
		for _, primary := range s.visibleSessions(t) {
			found[primary] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), func(a, b *session) int { return a.identity.compare(b.identity) })
}

// Topics returns the JSON body of /topics. The caller must not modify it.
func (s *State) Topics() []byte {
	return s.allTopics.cached(func() Stream { return s.StreamTopics(nil) })
}

// Channels returns the JSON body of /channels for a topic. The caller must not modify it.
func (s *State) Channels(name string) []byte {
	render := func() []byte { return marshal(map[string][]string{"channels": s.ChannelNames(name)}) }
	if t, ok := s.topics.Get(name); ok && name != AllTopics {
		return cached(&t.cache.rareResponses().channels, render)
	}
	return render()
}

// Nodes returns the JSON body of /nodes, which lists each active producer with its topics and
// tombstones. The caller must not modify it.
func (s *State) Nodes() []byte {
	return s.allNodes.cached(func() Stream { return s.StreamNodes(nil, nil) })
}

// rendering lets one listing be rendered at a time, because that briefly takes several times its size.
var rendering sync.Mutex

// cached returns the body of the listing, which concurrent callers render only once.
func (l *listing) cached(stream func() Stream) []byte {
	if body := l.body.Load(); body != nil {
		return *body
	}
	rendering.Lock()
	defer rendering.Unlock()
	return cached(&l.body, stream().Bytes)
}

// cached returns the body in a cache, and renders it first if the cache is empty.
func cached(cache *atomic.Pointer[[]byte], render func() []byte) []byte {
	if body := cache.Load(); body != nil {
		return *body
	}
	body := render()
	cache.Store(&body)
	return body
}

// marshal returns the JSON encoding of strings, integers and booleans, which cannot fail.
func marshal(v any) []byte {
	b, _ := json.Marshal(v)
	return b
}
