package report

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/local"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// maxReportedTopics is the maximum number of topics in a report, and of channels. nsqdsTold is the maximum number of
// nsqds for each. These limits keep peers.Stats small.
const (
	maxReportedTopics = 10
	nsqdsTold         = 3
)

// leftovers tracks the topics and channels that were deleted from the registry, but still exist on nsqds connected to
// this replica.
type leftovers struct {
	topics, channels []diag.Deleted
	// since holds the time at which each name was first seen left over.
	since map[fsm.Name]time.Time
}

// look returns the leftovers that follow l. The newest come first, so that old ones cannot crowd out an accident.
func (l leftovers) look(state *fsm.State, sessions *local.Sessions, now time.Time) leftovers {
	next := leftovers{since: make(map[fsm.Name]time.Time)}
	holders := make(map[fsm.Name][]*fsm.ProducerInfo)
	for _, s := range sessions.All() {
		info, names := s.Leftovers(state)
		for _, name := range names {
			next.since[name] = sinceWhen(l.since[name], now, true)
			holders[name] = append(holders[name], &info)
		}
	}
	for _, name := range slices.SortedFunc(maps.Keys(holders), func(a, b fsm.Name) int {
		return cmp.Or(next.since[b].Compare(next.since[a]), cmp.Compare(a.Topic, b.Topic),
			cmp.Compare(a.Channel, b.Channel))
	}) {
		list := &next.channels
		if name.Channel == "" {
			list = &next.topics
		}
		if now.Sub(next.since[name]) >= findings.DeletionSettles && countNames(*list) < maxReportedTopics {
			*list = append(*list, stillOn(name, holders[name])...)
		}
	}
	return next
}

func countNames(list []diag.Deleted) int {
	return len(slices.CompactFunc(slices.Clone(list), func(a, b diag.Deleted) bool {
		return a.Topic == b.Topic && a.Channel == b.Channel
	}))
}

// stillOn describes a name on its first nsqdsTold nsqds, by address.
func stillOn(name fsm.Name, nsqds []*fsm.ProducerInfo) (still []diag.Deleted) {
	for _, info := range nsqds {
		still = append(still, diag.Deleted{
			Topic:   name.Topic,
			Channel: name.Channel,
			Nsqd:    net.JoinHostPort(info.BroadcastAddress, strconv.Itoa(info.HTTPPort)),
			Name:    net.JoinHostPort(info.BroadcastAddress, strconv.Itoa(info.TCPPort)),
		})
	}
	slices.SortFunc(still, func(a, b diag.Deleted) int { return cmp.Compare(a.Nsqd, b.Nsqd) })
	still[0].More = len(still) > nsqdsTold
	return still[:min(len(still), nsqdsTold)]
}

// returnedChannels returns the deleted channels that a reconnecting nsqd has brought back.
func returnedChannels(state *fsm.State) (found []findings.DeletedChannel) {
	for name, nsqds := range state.ReturnedChannels {
		c := findings.DeletedChannel{Topic: name.Topic, Channel: name.Channel, More: len(nsqds) > nsqdsTold}
		for _, k := range nsqds[:min(len(nsqds), nsqdsTold)] {
			c.Nsqds = append(c.Nsqds, k.String())
		}
		found = append(found, c)
	}
	return found
}

// newest returns the last record of each topic.
func newest(records []history.Record) map[string]history.Record {
	by := make(map[string]history.Record)
	for _, r := range records {
		by[r.Topic] = r
	}
	return by
}

// bareTopics returns the topics that have nsqds but no channel, because a recent deletion removed
// channels that were in use. After nsqadmin deletes a busy topic, publishers recreate it that way.
func bareTopics(state *fsm.State, now time.Time) (found []findings.BareTopic) {
	deletions := slices.DeleteFunc(local.DeletionsIn(state), func(r history.Record) bool {
		return now.Sub(r.Time) >= findings.GoneFor
	})
	if len(deletions) == 0 { // Sizes visits every nsqd of every topic.
		return nil
	}
	bare := make(map[string]bool)
	state.Sizes(func(topic string, channels, producers int) bool {
		if channels == 0 && producers > 0 && !fsm.IsEphemeral(topic) {
			bare[topic] = true
		}
		return true
	})
	slices.SortFunc(deletions, func(a, b history.Record) int { return cmp.Compare(b.Index, a.Index) })
	for _, r := range deletions {
		if !bare[r.Topic] || len(found) == maxReportedTopics {
			continue
		}
		// A bare topic may have been deleted again, so the newest deletion may have removed no channel.
		removal, _ := state.LastRemoval(fsm.Name{Topic: r.Topic, Channel: r.Channel}, r.Index)
		if slices.ContainsFunc(removal.Names, func(n fsm.RemovedName) bool { return n.Held }) {
			found = append(found, findings.BareTopic{Topic: r.Topic, Channel: r.Channel, Index: r.Index, At: r.Time})
			delete(bare, r.Topic)
		}
	}
	return found
}
