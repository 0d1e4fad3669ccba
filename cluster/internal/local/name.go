package local

import (
	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// name is a topic, or one of its channels.
type name struct{ topic, channel string }

// nameIn returns the name that a queued change refers to.
func nameIn(q journal.Queued) name {
	c := q.Change()
	return name{c.Topic, c.Channel}
}

// existsIn reports whether a state has the name.
func (n name) existsIn(state *fsm.State) bool {
	hasTopic, hasChannel, _ := state.Size(n.topic, n.channel)
	return hasTopic && (hasChannel || n.channel == "")
}

// durablePart returns the name without its ephemeral channel, or the zero name for an ephemeral topic.
func (n name) durablePart() name {
	switch {
	case fsm.IsEphemeral(n.topic):
		return name{}
	case fsm.IsEphemeral(n.channel):
		return name{topic: n.topic}
	}
	return n
}
