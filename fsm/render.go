package fsm

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/tidwall/btree"
)

// Lookup returns the JSON body of /lookup for a topic, or false if the topic does not exist. The
// body is cached until the topic changes, so the caller must not modify it.
func (s *State) Lookup(name string) ([]byte, bool) {
	body, _, ok := s.LookupModified(name)
	return body, ok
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

// LookupModified combines Lookup and Modified for one topic in a single search.
func (s *State) LookupModified(name string) (body []byte, modified uint64, ok bool) {
	body, modified, ok = s.lookup(name)
	if s.committedState != nil {
		modified = s.Modified(WatchKey{Topic: name})
	}
	return body, modified, ok
}

func (s *State) lookup(name string) (body []byte, modified uint64, ok bool) {
	if name == AllTopics {
		body, ok = s.lookupAll()
		return body, s.index, ok
	}
	t, known := s.topics.Get(name)
	if !known {
		return nil, s.allTopics.modifiedIndex, false
	}
	if !t.isRegistered {
		return nil, t.modifiedIndex, false
	}
	if rendered := t.cache.lookup.Load(); rendered != nil {
		return *rendered, t.modifiedIndex, true
	}
	rendered := renderLookup(nameArray(t.channels.names()), s.visibleSessions(t))
	t.cache.lookup.Store(&rendered)
	return rendered, t.modifiedIndex, true
}

func renderLookup(channels []byte, producers []*session) []byte {
	size := len(channels) + len(`{"channels":,"producers":[]}`)
	for _, p := range producers {
		size += len(p.infoJSON) + 1
	}
	b := make([]byte, 0, size)
	b = append(b, `{"channels":`...)
	b = append(b, channels...)
	b = append(b, `,"producers":[`...)
	for i, p := range producers {
		b = comma(b, i)
		b = append(b, p.infoJSON...)
	}
	return append(b, `]}`...)
}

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

// lookupAll renders the response for AllTopics the way nsqlookupd does for "*": the channels of all
// topics, and every producer that is listed for any topic.
func (s *State) lookupAll() ([]byte, bool) {
	if s.counts.Topics == 0 {
		return nil, false
	}
	return renderLookup(nameArray(s.allChannels()), s.visibleAnywhere()), true
}

// visibleAnywhere returns the primary session of each producer that /lookup lists for at least one
// topic.
func (s *State) visibleAnywhere() []*session {
	var producers []*session
	for _, t := range s.topics.Scan {
		if t.isRegistered {
			producers = append(producers, s.visibleSessions(t)...)
		}
	}
	slices.SortFunc(producers, func(a, b *session) int { return a.identity.compare(b.identity) })
	return slices.Compact(producers)
}

func (s *State) allChannels() []string {
	all := []string{}
	for _, t := range s.topics.Scan {
		all = append(all, t.channels.names()...)
	}
	slices.Sort(all)
	return all
}

// Topics returns the JSON body of /topics. The caller must not modify it.
func (s *State) Topics() []byte {
	if body := s.allTopics.body.Load(); body != nil {
		return *body
	}
	b := []byte(`{"topics":[`)
	i := 0
	// When every topic is registered, the scan can skip loading the topic structs from memory.
	all := s.counts.Topics == s.topics.Len()
	for name, t := range s.topics.Scan {
		if all || t.isRegistered {
			b = appendName(comma(b, i), name)
			i++
		}
	}
	b = append(b, `]}`...)
	s.allTopics.body.Store(&b)
	return b
}

// Channels returns the JSON body of /channels for a topic. The caller must not modify it.
func (s *State) Channels(name string) []byte {
	if name == AllTopics {
		return renderChannels(nameArray(s.allChannels()))
	}
	t, ok := s.topics.Get(name)
	if !ok {
		return renderChannels([]byte(`[]`))
	}
	if body := t.cache.channels.Load(); body != nil {
		return *body
	}
	body := renderChannels(nameArray(t.channels.names()))
	t.cache.channels.Store(&body)
	return body
}

func renderChannels(channels []byte) []byte {
	return append(append([]byte(`{"channels":`), channels...), '}')
}

// Nodes returns the JSON body of /nodes, which lists each active producer with its topics and
// tombstones. The caller must not modify it.
func (s *State) Nodes() []byte {
	if body := s.allNodes.body.Load(); body != nil {
		return *body
	}
	nodes := s.nodes()
	size := len(`{"producers":[]}`)
	for _, n := range nodes {
		size += n.size()
	}
	b := append(make([]byte, 0, size), `{"producers":[`...)
	for i, n := range nodes {
		b = n.append(comma(b, i))
	}
	b = append(b, `]}`...)
	s.allNodes.body.Store(&b)
	return b
}

// node collects the rendered parts of one producer in /nodes.
type node struct {
	primary *session
	// tombstones holds one boolean for each topic, separated by commas.
	tombstones []byte
	// topics holds the topic names, separated by commas.
	topics []byte
}

func (s *State) nodes() []node {
	nodes := make([]node, 0, s.counts.Producers)
	// Preallocate the buffers on the assumption that no two producers share a topic.
	share := s.topics.Len() / max(1, s.counts.Producers)
	s.walkNodes(
		func(primary *session) {
			nodes = append(nodes, node{
				primary:    primary,
				tombstones: make([]byte, 0, share*len(`false,`)),
				topics:     make([]byte, 0, share*len(`"a-name-of-usual-length",`)),
			})
		},
		func(i int, topic string, tombstoned bool) { nodes[i].add(topic, tombstoned) })
	return nodes
}

// walkNodes enumerates the contents of /nodes. It first calls addNode for each active producer, in
// order. It then visits the topics in name order, and calls addTopic for each producer that holds
// the topic in an active session. The i argument of addTopic is that producer's position among the
// addNode calls.
func (s *State) walkNodes(addNode func(primary *session), addTopic func(i int, topic string, tombstoned bool)) {
	type placement struct {
		node   int
		active sessionMask
	}
	cohorts := make(map[*cohort]placement, s.counts.Producers)
	// For each node, this slice holds the topic that was most recently added to the node.
	var last []*topic
	for p := range s.producers.Scan {
		if !p.active() {
			continue
		}
		for _, o := range p.sessions {
			if o.active {
				cohorts[o.cohort] = placement{len(last), cohorts[o.cohort].active | o.bit()}
			}
		}
		last = append(last, nil)
		addNode(p.primary())
	}
	s.holdings(func(t *topic, h holder) {
		if at := cohorts[h.cohort]; at.active&h.sessions != 0 && last[at.node] != t {
			last[at.node] = t
			addTopic(at.node, t.name, t.tombstone(h.cohort.producer) != 0)
		}
	})
}

// holdings calls f for each holder of each topic, in the order of topic names. Topics are loaded in
// batches of 32 before they are visited, so that the CPU can overlap the cache misses.
func (s *State) holdings(f func(*topic, holder)) {
	var topics [32]*topic
	var holders [32][]holder
	n := 0
	flush := func() {
		for i, t := range topics[:n] {
			holders[i] = t.holders.sortedHolders()
		}
		for i, t := range topics[:n] {
			for _, h := range holders[i] {
				f(t, h)
			}
		}
		n = 0
	}
	for _, t := range s.topics.Scan {
		topics[n] = t
		if n++; n == len(topics) {
			flush()
		}
	}
	flush()
}

func (n *node) add(topic string, tombstoned bool) {
	n.tombstones = strconv.AppendBool(comma(n.tombstones, len(n.tombstones)), tombstoned)
	n.topics = appendName(comma(n.topics, len(n.topics)), topic)
}

func (n *node) size() int {
	return len(n.primary.infoJSON) + len(n.tombstones) + len(n.topics) + len(`,,"tombstones":[],"topics":[]`)
}

func (n *node) append(b []byte) []byte {
	b = append(b, n.primary.infoJSON[:len(n.primary.infoJSON)-1]...) // Drop the closing brace.
	b = append(b, `,"tombstones":[`...)
	b = append(b, n.tombstones...)
	b = append(b, `],"topics":[`...)
	b = append(b, n.topics...)
	return append(b, `]}`...)
}

// nameArray returns names as a JSON array.
func nameArray(names []string) []byte {
	b := []byte{'['}
	for i, name := range names {
		b = appendName(comma(b, i), name)
	}
	return append(b, ']')
}

// appendName appends name as a JSON string. Valid names need no escaping, and proposers reject
// invalid ones, so the slow path is only a safeguard.
func appendName(b []byte, name string) []byte {
	if !ValidName(name) {
		quoted, _ := json.Marshal(name) // Marshaling a string cannot fail.
		return append(b, quoted...)
	}
	b = append(b, '"')
	b = append(b, name...)
	return append(b, '"')
}

func comma(b []byte, i int) []byte {
	if i > 0 {
		return append(b, ',')
	}
	return b
}
