// Package shadow compares what nsqlookupds and a cluster of raftlookupd answer, poll after poll. It
// is pure: it neither sends requests nor reads the clock.
package shadow

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// patience is in how many polls in a row a difference must be seen to count. Both sides are asked
// at different moments, so a change may reach one side only after it was asked.
const patience = 3

// Fact is a part of an answer, such as a channel in the answer to /lookup.
type Fact struct {
	Path    string `json:"path"` // /topics, /channels, /lookup or /nodes
	Topic   string `json:"topic"`
	Channel string `json:"channel"`
	Nsqd    string `json:"nsqd"`   // its node
	Detail  string `json:"detail"` // what is said of the nsqd
}

// String returns the fact for people, such as "channel audit of topic orders in /lookup".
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

// Tombstoned is the detail of an nsqd that is hidden from a topic. A tombstone lasts only a moment,
// and each server has its own, so such an nsqd is not compared for that topic.
const Tombstoned = "tombstoned"

// Answers has the facts of all answers of one side. Those of several nsqlookupds are united.
type Answers map[Fact]bool

// The sides.
const (
	Nsqlookupd  = "nsqlookupd"
	Raftlookupd = "raftlookupd"
)

// Difference is a fact that only one side has.
type Difference struct {
	Fact
	Only  string    `json:"only"`  // the side that has it: nsqlookupd or raftlookupd
	Since time.Time `json:"since"` // poll that found it first
	Until time.Time `json:"until"` // poll that did not find it any more; year 1 while it lasts
}

type key struct {
	Fact
	only string
}

type open struct {
	since time.Time
	polls int
}

// Comparison finds the differences that last. The zero value is ready. It is not safe for concurrent use.
type Comparison struct {
	Polls      int // that were answered by both sides
	Unanswered int // the others

	open map[key]open
	past []Difference // lasted, and are over
}

// Add compares the answers of a poll. It returns the differences that count from now on, and those
// of them that are over.
func (c *Comparison) Add(nsqlookupds, cluster Answers, at time.Time) (begun, over []Difference) {
	c.Polls++
	now := make(map[key]open)
	hidden := make(map[Fact]bool) // pairs of topic and nsqd
	for _, side := range []Answers{nsqlookupds, cluster} {
		for fact := range side {
			if fact.Detail == Tombstoned {
				hidden[Fact{Topic: fact.Topic, Nsqd: fact.Nsqd}] = true
			}
		}
	}
	see := func(from, other Answers, only string) {
		for fact := range from {
			if other[fact] || fact.Nsqd != "" && hidden[Fact{Topic: fact.Topic, Nsqd: fact.Nsqd}] {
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

// Undecided reports whether a difference may still pass.
func (c *Comparison) Undecided() bool {
	for _, o := range c.open {
		if o.polls < patience {
			return true
		}
	}
	return false
}

// Differences returns those that have lasted, and those that the last poll has found.
func (c *Comparison) Differences() []Difference {
	all := append([]Difference{}, c.past...)
	for k, o := range c.open {
		all = append(all, Difference{k.Fact, k.only, o.since, time.Time{}})
	}
	return sorted(all)
}

// Conclusive reports whether at least 99 of 100 polls were answered.
func (c *Comparison) Conclusive() bool { return c.Polls > 0 && c.Polls >= 99*c.Unanswered }

func sorted(all []Difference) []Difference {
	slices.SortFunc(all, func(a, b Difference) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Path, b.Path), cmp.Compare(a.String(), b.String()),
			cmp.Compare(a.Only, b.Only), a.Since.Compare(b.Since))
	})
	return all
}

// Unite adds the answers of another nsqlookupd.
func (a Answers) Unite(other Answers) { maps.Copy(a, other) }
