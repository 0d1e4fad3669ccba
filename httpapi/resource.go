package httpapi

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// resource is what a read shows.
type resource struct {
	fsm.WatchKey
	channels   bool    // only the channels of the topic
	publishers *string // the topic of /publishers, "" for any; nil for /nodes
}

// waitsFor returns the topic for Replica.ReadFresh.
func (r resource) waitsFor() string {
	if r.Topic == fsm.AllTopics {
		return ""
	}
	return r.Topic
}

// modified returns the index of the resource's last change. It is at least 1, because index=0 asks for an answer at
// once, and every log has the cluster's first configuration at index 1.
func (r resource) modified(s *fsm.State) uint64 { return max(1, s.Modified(r.WatchKey)) }

// bodyFor returns the body as the client should see it, and the index of the resource's last
// change. The body is nil if the topic does not exist. seen is what the client's network adds to
// the ETag.
func (s *Server) bodyFor(o *readOptions, state *fsm.State) (body []byte, modified uint64, seen string) {
	switch {
	case o.Topics:
		body = onlyTopics(state.Topics(), o.visible)
	case o.All:
		body = onlyTopics(renderContents(state), o.visible)
	case o.publishers != nil:
		body, seen = s.Networks.LookupOnce(o.client, renderPublishers(state, *o.publishers, o.visible))
	case o.Nodes: // its order means nothing, and nsqadmin needs all
		body, seen = s.Networks.Translate(o.client.Remote, state.Nodes())
		body = onlyNodes(body, o.visible) // last, because Networks keeps the answers that it makes
	case o.channels: // no nsqds, and the client may read the topic
		body = state.Channels(o.Topic)
	default:
		body, modified, _ = state.LookupModified(o.Topic)
		body, seen = s.Networks.Lookup(o.client, body)
		return body, max(1, modified), seen
	}
	return body, o.modified(state), seen
}

// listedTopics is the body of /topics. Channels is nil unless the client has asked for them.
type listedTopics struct {
	Topics   []string            `json:"topics"`
	Channels map[string][]string `json:"channels,omitzero"`
}

// renderContents returns the body of /topics with the channels of each topic.
func renderContents(s *fsm.State) []byte {
	list := listedTopics{[]string{}, map[string][]string{}}
	s.Contents(func(topic string, exists bool, channels []string) bool {
		if exists {
			list.Topics = append(list.Topics, topic)
			list.Channels[topic] = channels
		}
		return true
	})
	return encodeKnown(list)
}

// onlyTopics returns the body of /topics without the topics that a client may not read.
func onlyTopics(body []byte, visible func(topic string) bool) []byte {
	if visible == nil {
		return body
	}
	var list listedTopics
	_ = json.Unmarshal(body, &list) // this server has written it
	list.Topics = slices.DeleteFunc(list.Topics, func(t string) bool { return !visible(t) })
	maps.DeleteFunc(list.Channels, func(t string, _ []string) bool { return !visible(t) })
	return encodeKnown(list)
}

// onlyNodes returns the body of /nodes without the topics that a client may not read, and without
// the producers that have no other.
func onlyNodes(body []byte, visible func(topic string) bool) []byte {
	if visible == nil {
		return body
	}
	var nodes struct {
		Producers []map[string]any `json:"producers"`
	}
	_ = json.Unmarshal(body, &nodes)
	nodes.Producers = slices.DeleteFunc(nodes.Producers, func(p map[string]any) bool {
		topics, _ := p["topics"].([]any)
		tombstones, _ := p["tombstones"].([]any)
		kept, keptTombstones := []any{}, []any{}
		for i, topic := range topics {
			if name, _ := topic.(string); visible(name) && i < len(tombstones) {
				kept, keptTombstones = append(kept, topic), append(keptTombstones, tombstones[i])
			}
		}
		p["topics"], p["tombstones"] = kept, keptTombstones
		return len(kept) == 0
	})
	return encodeKnown(nodes)
}

// renderPublishers returns the body of /publishers: the nsqds that take new messages of a topic, or
// of any for "". To a client that may read only some topics and asks for none, it shows only the
// nsqds of these.
func renderPublishers(s *fsm.State, topic string, visible func(topic string) bool) []byte {
	found := s.Publishers(topic)
	if topic == "" && visible != nil {
		having := s.ProducersOf(visible)
		found = slices.DeleteFunc(found, func(n fsm.Publisher) bool { return !having[n.Producer()] })
	}
	slices.SortStableFunc(found, preferred)
	body, _ := json.Marshal(map[string]any{"publishers": found}) // strings and numbers always marshal
	return body
}

// preferred compares two publishers, the better one first. A message for an nsqd that does not have
// its topic yet waits until consumers have found that nsqd.
func preferred(a, b fsm.Publisher) int {
	switch {
	case a.HasTopic == b.HasTopic:
		return 0
	case a.HasTopic:
		return -1
	}
	return 1
}
