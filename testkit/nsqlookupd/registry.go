package nsqlookupd

import (
	"cmp"
	"maps"
	"strings"
	"time"
)

// Entry is one thing that a lookupd lists. The fields that are set determine its kind:
//
//	Topic             a topic, in /topics
//	Topic, Channel    a channel, in /channels and /lookup
//	Topic, Nsqd       a producer of a topic, in /lookup
//	Nsqd              a connected nsqd, in /nodes
type Entry struct {
	Topic   string
	Channel string
	// Nsqd is a broadcast address.
	Nsqd string
}

// String describes the entry.
func (e Entry) String() string {
	switch {
	case e.Topic == "":
		return "nsqd " + e.Nsqd
	case e.Nsqd != "":
		return "nsqd " + e.Nsqd + " under " + e.Topic
	case e.Channel != "":
		return "channel " + e.Channel + " of " + e.Topic
	}
	return "topic " + e.Topic
}

// Compare orders entries by topic, channel and nsqd.
func (e Entry) Compare(other Entry) int {
	return cmp.Or(cmp.Compare(e.Topic, other.Topic), cmp.Compare(e.Channel, other.Channel),
		cmp.Compare(e.Nsqd, other.Nsqd))
}

// IsEphemeral reports whether a topic or channel name has the suffix #ephemeral.
func IsEphemeral(name string) bool { return strings.HasSuffix(name, "#ephemeral") }

// peer is an identified connection. nsqlookupd does not relate two connections of the same nsqd.
type peer struct {
	BroadcastAddress string `json:"broadcast_address"`
	HTTPPort         int    `json:"http_port"`
	lastPing         time.Time
}

// holders maps each peer that has registered a name to the time of its tombstone, or to the zero time.
type holders map[*peer]time.Time

// registry is the state of a lookupd.
type registry struct {
	inactiveTimeout   time.Duration
	tombstoneLifetime time.Duration

	peers map[*peer]bool
	// names holds the topics and the channels. A name outlives its holders.
	names map[Entry]holders
}

// create adds a topic, or a channel and its topic. If holder is not nil, it registers them.
func (r *registry) create(name Entry, holder *peer) {
	for _, name := range []Entry{name, {Topic: name.Topic}} {
		if r.names[name] == nil {
			r.names[name] = make(holders)
		}
		if _, holds := r.names[name][holder]; holder != nil && !holds {
			r.names[name][holder] = time.Time{}
		}
	}
}

// covers reports whether removing one name affects another, as a topic affects its channels.
func covers(removed, other Entry) bool {
	return other == removed || (removed.Channel == "" && other.Topic == removed.Topic)
}

func (r *registry) unregister(name Entry, holder *peer) {
	for other, held := range r.names {
		if covers(name, other) {
			delete(held, holder)
		}
	}
	last := name.Topic
	if name.Channel != "" {
		last = name.Channel
	}
	if IsEphemeral(last) && len(r.names[name]) == 0 {
		delete(r.names, name)
	}
}

func (r *registry) remove(name Entry) {
	maps.DeleteFunc(r.names, func(other Entry, _ holders) bool { return covers(name, other) })
}

func (r *registry) disconnect(p *peer) {
	delete(r.peers, p)
	for _, held := range r.names {
		delete(held, p)
	}
}

func (r *registry) isActive(p *peer) bool { return time.Since(p.lastPing) <= r.inactiveTimeout }

// entries returns everything that the registry lists. An nsqd appears once per connection.
func (r *registry) entries() []Entry {
	var all []Entry
	for p := range r.peers {
		if r.isActive(p) {
			all = append(all, Entry{Nsqd: p.BroadcastAddress})
		}
	}
	for name := range r.names {
		all = append(all, name)
	}
	return append(all, r.producers(false)...)
}

// producers returns the active producers of all topics: either those that a tombstone hides, or the others.
func (r *registry) producers(hidden bool) []Entry {
	var all []Entry
	for name, held := range r.names {
		for p, tombstoned := range held {
			if name.Channel == "" && r.isActive(p) && (time.Since(tombstoned) < r.tombstoneLifetime) == hidden {
				all = append(all, Entry{Topic: name.Topic, Nsqd: p.BroadcastAddress})
			}
		}
	}
	return all
}
