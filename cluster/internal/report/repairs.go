package report

import (
	"slices"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// pausedTopics returns the recorded pauses.
func pausedTopics(state *fsm.State) (paused []findings.TopicOnNsqd) {
	for _, p := range state.Pauses() {
		paused = append(paused,
			findings.TopicOnNsqd{Topic: p.Topic, Nsqd: p.Nsqd.String(), Since: history.At(p.Millis)})
	}
	return paused
}

// waitingTopics returns the topics that have no channel on a connected nsqd, although some channel is wanted there.
func waitingTopics(state *fsm.State, deleted map[fsm.Name]uint64) (waiting []findings.WaitingTopic) {
	origins := sync.OnceValue(state.Origins)
	lackedAt := sync.OnceValue(func() map[place]uint64 { return newTopics(state) })
	for topic, nsqds := range state.NsqdsWithoutChannels {
		channelsAt := func(index uint64) []string {
			return slices.DeleteFunc(state.DurableChannelsAt(topic, index, origins()), func(channel string) bool {
				name := fsm.Name{Topic: topic, Channel: channel}
				return deleted[name] > 0 || origins()[name].Deleted
			})
		}
		everywhere := wantedEverywhere(state, topic, channelsAt(state.Index()), origins())
		for _, nsqd := range nsqds {
			wanted := everywhere
			if index := lackedAt()[place{topic, nsqd}]; len(wanted) == 0 && index > 0 {
				if wanted = channelsAt(index); len(wanted) == 0 { // The nsqd has failed to fetch these.
					wanted = competing(state, topic, state.DurableChannelsAt(topic, index, origins()))
				}
			}
			if len(wanted) > 0 {
				at := findings.TopicOnNsqd{Topic: topic, Nsqd: nsqd.String()}
				waiting = append(waiting, findings.WaitingTopic{TopicOnNsqd: at, Channels: wanted})
			}
		}
	}
	return waiting
}

// place is a topic on an nsqd.
type place struct {
	topic string
	nsqd  fsm.ProducerKey
}

// newTopics returns the Arrival.LackedAt of the topics of which their nsqd has certainly deleted no channel since.
func newTopics(state *fsm.State) map[place]uint64 {
	indexes := make(map[place]uint64)
	for _, a := range slices.Collect(state.Arrivals) {
		if at := (place{a.Topic, a.Nsqd}); !state.MayLackDeletionsSince(a.Millis) {
			indexes[at] = max(indexes[at], a.LackedAt)
		}
	}
	for _, r := range state.DeletionsOnNsqds() {
		if at := (place{r.Topic, fsm.ProducerKey(r.Producer)}); r.Index >= indexes[at] {
			delete(indexes, at)
		}
	}
	return indexes
}

// competing selects the channels that some nsqd has, if there are several. Each was once deleted on an nsqd, which
// prevents a repair, but may have a consumer that would lose the backlog to another.
func competing(state *fsm.State, topic string, channels []string) []string {
	channels = slices.DeleteFunc(channels, func(channel string) bool {
		return state.ChannelHolders(fsm.Name{Topic: topic, Channel: channel}) == 0
	})
	if len(channels) < 2 {
		return nil
	}
	return channels
}

// wantedEverywhere selects the channels of a topic that do not belong on one host: those that are declared, or that
// several nsqds have. A topic's only channel needs a declaration, because its consumer finds the nsqd at the next poll.
func wantedEverywhere(state *fsm.State, topic string, channels []string, origins map[fsm.Name]fsm.Origin) []string {
	hasSeveral := len(channels) > 1
	return slices.DeleteFunc(channels, func(channel string) bool {
		name := fsm.Name{Topic: topic, Channel: channel}
		return !origins[name].Declared() && (!hasSeveral || state.ChannelHolders(name) < 2)
	})
}

// dateWaiting sets the Since field of each current topic, from the previous scan if that had it too.
func dateWaiting(current, previous []findings.WaitingTopic, now time.Time) {
	since := make(map[string]time.Time)
	for _, w := range previous {
		since[w.String()] = w.Since
	}
	for i, w := range current {
		current[i].Since = sinceWhen(since[w.String()], now, true)
	}
}

// lasting returns the topics that have been waiting for long enough at a time when they were seen to.
func lasting(waiting []findings.WaitingTopic, seenAt time.Time) []findings.WaitingTopic {
	return slices.DeleteFunc(slices.Clone(waiting), func(w findings.WaitingTopic) bool {
		return seenAt.Sub(w.Since) < findings.WaitingFor
	})
}
