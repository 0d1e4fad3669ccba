package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// PausedFor is how long the pause of a repair may last before it is reported. That is enough for an nsqd to
	// reconnect, and for another replica to take over.
	PausedFor = 30 * time.Second
	// WaitingFor is how long a topic may have no channel on an nsqd before it is reported. A repair takes about a
	// second, and the first consumer may come at any moment.
	WaitingFor = 4 * time.Second
)

// TopicOnNsqd is a topic on one nsqd that has been in some state since a time.
type TopicOnNsqd struct {
	Topic string
	Nsqd  string // broadcast_address:tcp_port
	Since time.Time
}

func (t TopicOnNsqd) String() string { return t.Topic + " on " + t.Nsqd }

// WaitingTopic is a topic that has no channel on an nsqd, although channels are wanted there.
type WaitingTopic struct {
	TopicOnNsqd
	// Channels holds the wanted ones.
	Channels []string
}

// checkPausedTopics reports the repairs that no replica has finished.
func (c *checker) checkPausedTopics() {
	var places, topics, commands []string
	seen := make(map[string]bool) // Several replicas may have recorded a pause of the same topic.
	for _, p := range c.Registry.Paused {
		if c.Now.Sub(p.Since) < PausedFor || seen[p.String()] {
			continue
		}
		seen[p.String()] = true
		if places = append(places, p.String()); len(topics) < maxTopics && !slices.Contains(topics, p.Topic) {
			topics = append(topics, p.Topic)
			commands = append(commands, "`lookupctl topic resume "+quoteArgs(p.Topic)+"`")
		}
	}
	if len(places) == 0 {
		return
	}
	c.add(api.Finding{
		Kind:   diag.TopicPaused,
		Topics: topics,
		What: fmt.Sprintf("an interrupted repair may have left %s paused: %s", Count(len(places), "topic"),
			joinFirst(places[:min(len(places), maxTopics)], len(places), ", ")),
		Why: "a paused topic keeps its messages and delivers nothing, and no replica has been able to unpause it",
		Do: "while the nsqd is running, finish the repair from a machine that reaches it: " +
			strings.Join(commands, "; "),
	})
}

// checkWaitingTopics warns of backlogs that the first consumer would take from the other channels.
func (c *checker) checkWaitingTopics() {
	waiting := c.Registry.Waiting
	if len(waiting) == 0 {
		return
	}
	var places []string
	var repair creations
	for i, w := range waiting {
		if i < maxTopics {
			places = append(places, w.String())
		}
		if !slices.Contains(repair.topics, w.Topic) {
			for _, channel := range w.Channels {
				repair.add(w.Topic, channel)
			}
		}
	}
	c.add(api.Finding{
		Kind:   diag.TopicWaiting,
		Topics: repair.topics,
		What: fmt.Sprintf("%s none of the registered channels: %s",
			Count(len(waiting), "topic")+plural(len(waiting), " has", " have"), joinFirst(places, len(waiting), ", ")),
		Why: "the first consumer that connects to that nsqd takes all the waiting messages, " +
			"and the other channels miss them",
		Do: "create the channels now, so that each gets those messages: " + repair.commands() +
			"; if the topic does not belong on that nsqd, delete it there",
	})
}
