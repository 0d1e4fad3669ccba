// Package shadow compares the responses of nsqlookupds with those of a raftlookupd cluster over a
// series of polls. It neither sends requests nor reads the clock.
package shadow

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
)

// patience is the number of consecutive polls in which a difference must appear before it is
// reported. The two sides are not queried at exactly the same time, so a single poll can catch a
// change halfway.
const patience = 3

// Fact is one element of a response, such as a channel listed by /lookup.
type Fact struct {
	Path    string `json:"path"` // /topics, /channels, /lookup or /nodes
	Topic   string `json:"topic"`
	Channel string `json:"channel"`
	Nsqd    string `json:"nsqd"`   // broadcast_address:http_port
	Detail  string `json:"detail"` // the nsqd's reported attributes, or Tombstoned
}

// String describes the fact, as in "channel audit of topic orders in /lookup".
func (f Fact) String() string {
	var parts []string
	for _, part := range []struct{ kind, name string }{{"channel", f.Channel}, {"nsqd", f.Nsqd}, {"topic", f.Topic}} {
		if part.name != "" {
			parts = append(parts, part.kind+" "+part.name)
		}
	}
	text := strings.Join(parts, " of ") + " in " + f.Path
	if f.Detail != "" {
		text += " (" + f.Detail + ")"
	}
	return text
}

// isEphemeralName reports whether the fact says only that an ephemeral topic or channel exists.
func (f Fact) isEphemeralName() bool {
	return f.Nsqd == "" && (topology.IsEphemeral(f.Topic) || topology.IsEphemeral(f.Channel))
}

// Tombstoned is the Detail of an nsqd that is tombstoned for a topic. Tombstones are short-lived
// and local to each server. A tombstoned nsqd is therefore excluded from the comparison for that
// topic.
const Tombstoned = "tombstoned"

// Responses is the set of facts in one side's responses. For several nsqlookupds, the set is the
// union of their facts.
type Responses map[Fact]bool

// keptTopics returns the ephemeral topics that have a durable channel and no nsqd. A cluster
// keeps those for a day, whereas an nsqlookupd forgets them when it restarts.
func (a Responses) keptTopics() map[string]bool {
	hasDurable, hasNsqd := make(map[string]bool), make(map[string]bool)
	for f := range a {
		if f.Nsqd != "" {
			hasNsqd[f.Topic] = true
		} else if f.Path == "/channels" && !topology.IsEphemeral(f.Channel) {
			hasDurable[f.Topic] = true
		}
	}
	kept := make(map[string]bool)
	for topic := range hasDurable {
		kept[topic] = topology.IsEphemeral(topic) && !hasNsqd[topic]
	}
	return kept
}

// These are the two sides of a comparison.
const (
	Nsqlookupd  = "nsqlookupd"
	Raftlookupd = "raftlookupd"
)

// Difference is a fact that only one side has.
type Difference struct {
	Fact
	// the side that has the fact: nsqlookupd or raftlookupd
	Only string `json:"only"`
	// time of the first poll that found the difference
	Since time.Time `json:"since"`
	// Until is the time of the first poll that no longer found the difference. It is zero while the
	// difference persists.
	Until time.Time `json:"until"`
}

type key struct {
	Fact
	only string
}

type open struct {
	since time.Time
	polls int
}

// Comparison tracks persistent differences. The zero value is ready to use. It is not safe for
// concurrent use.
type Comparison struct {
	Polls       int // polls to which both sides responded
	FailedPolls int // polls that failed

	open map[key]open
	// reported differences that have since disappeared
	past []Difference
}

// Add compares the responses of one poll. A difference is reported only after it has persisted for
// several polls (see patience). Add returns the differences that have just reached that threshold,
// and the previously reported differences that have just disappeared.
func (c *Comparison) Add(nsqlookupds, cluster Responses, at time.Time) (begun, over []Difference) {
	c.Polls++
	now := make(map[key]open)
	hidden := make(map[Fact]bool) // keyed by topic and nsqd only
	for _, side := range []Responses{nsqlookupds, cluster} {
		for fact := range side {
			if fact.Detail == Tombstoned {
				hidden[Fact{Topic: fact.Topic, Nsqd: fact.Nsqd}] = true
			}
		}
	}
	kept := cluster.keptTopics()
	see := func(from, other Responses, only string) {
		for fact := range from {
			if other[fact] || fact.Nsqd != "" && hidden[Fact{Topic: fact.Topic, Nsqd: fact.Nsqd}] {
				continue
			}
			// nsqlookupd keeps such a name after its last nsqd has died, and import does not copy it.
			if only == Nsqlookupd && fact.isEphemeralName() {
				continue
			}
			if only == Raftlookupd && kept[fact.Topic] {
				continue
			}
			k := key{fact, only}
			before, seen := c.open[k]
			if !seen {
				before.since = at
			}
			before.polls++
			now[k] = before
			if before.polls == patience {
				begun = append(begun, Difference{fact, only, before.since, time.Time{}})
			}
		}
	}
	see(nsqlookupds, cluster, Nsqlookupd)
	see(cluster, nsqlookupds, Raftlookupd)
	for k, before := range c.open {
		if _, still := now[k]; !still && before.polls >= patience {
			over = append(over, Difference{k.Fact, k.only, before.since, at})
		}
	}
	c.open = now
	c.past = append(c.past, over...)
	return sorted(begun), sorted(over)
}

// Undecided reports whether some difference appeared so recently that it is not yet known whether
// it will persist.
func (c *Comparison) Undecided() bool {
	for _, o := range c.open {
		if o.polls < patience {
			return true
		}
	}
	return false
}

// Differences returns every difference that Add has reported, and every difference that the last
// poll found.
func (c *Comparison) Differences() []Difference {
	all := append([]Difference{}, c.past...)
	for k, o := range c.open {
		all = append(all, Difference{k.Fact, k.only, o.since, time.Time{}})
	}
	return sorted(all)
}

// Conclusive reports whether at least 99% of the polls succeeded.
func (c *Comparison) Conclusive() bool { return c.Polls > 0 && c.Polls >= 99*c.FailedPolls }

func sorted(all []Difference) []Difference {
	slices.SortFunc(all, func(a, b Difference) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Path, b.Path), cmp.Compare(a.String(), b.String()),
			cmp.Compare(a.Only, b.Only), a.Since.Compare(b.Since))
	})
	return all
}

// Unite adds the facts of another nsqlookupd to this set.
func (a Responses) Unite(other Responses) { maps.Copy(a, other) }
