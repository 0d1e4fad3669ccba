package ctl

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

// entry identifies a topic, a channel or a producer. An entry with both a node and a topic is that
// producer's registration for the topic.
type entry struct{ topic, channel, node string }

func (e entry) kind() string {
	switch {
	case e.node != "":
		return "producer"
	case e.channel != "":
		return "channel"
	}
	return "topic"
}

// String describes the entry, as in "channel archive of greetings".
func (e entry) String() string {
	// At most one of the two fields is set.
	name := e.channel + e.node
	if name == "" || e.topic == "" {
		return e.kind() + " " + name + e.topic
	}
	return e.kind() + " " + name + " of " + e.topic
}

// contents is the set of entries in a registry. The value is true for a tombstoned registration.
type contents map[entry]bool

// add merges topics, channels and nodes into c. If a registration is added twice, a tombstone on
// either copy marks it as tombstoned.
func (c contents) add(topics map[string][]string, nodes []client.Node) {
	for topic, channels := range topics {
		c[entry{topic: topic}] = false
		for _, channel := range channels {
			c[entry{topic: topic, channel: channel}] = false
		}
	}
	for _, n := range nodes {
		c[entry{node: n.Node}] = false
		for _, t := range n.Topics {
			e := entry{topic: t.Name, node: n.Node}
			c[e] = c[e] || t.Tombstoned
		}
	}
}

// sorted returns the entries, each topic before its channels, and each producer before its registrations.
func (c contents) sorted() []entry {
	return slices.SortedFunc(maps.Keys(c), func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.topic, b.topic), cmp.Compare(a.channel, b.channel))
	})
}

// compareKind compares the entries of one kind in an import's source (inSource) with the entries in
// this cluster (inCluster). It returns the counts for the import's report, and the entries that
// this cluster lacks. A producer's registration is compared only if it is tombstoned in the source.
func compareKind(kind string, inSource, inCluster contents) (counts ImportCounts, missing []entry) {
	counts.Skipped = make(map[string]int)
	for _, e := range inSource.sorted() {
		if e.kind() != kind || e.node != "" && !inSource[e] {
			continue
		}
		counts.Found++
		hidden, exists := inCluster[e]
		switch {
		case strings.HasSuffix(e.topic, "#ephemeral") || strings.HasSuffix(e.channel, "#ephemeral"):
			counts.Skipped[skipEphemeral]++
		case e.node != "" && !exists:
			counts.Skipped[skipNoNode]++
		case e.node == "" && exists || hidden:
			counts.Already++
		default:
			missing = append(missing, e)
		}
	}
	return counts, missing
}
