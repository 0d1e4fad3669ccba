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

const (
	// deletionsSeen is how many of the latest deletions are checked against the nsqds.
	deletionsSeen = 100
	// maxReportedTopics is the maximum number of topics in a report, and nsqdsTold is the maximum
	// number of nsqds per topic. These limits keep peers.Stats small.
	maxReportedTopics = 10
	nsqdsTold         = 3
)

// deletedTopics tracks the topics that were recently deleted from the registry but still exist on
// nsqds connected to this replica.
type deletedTopics struct {
	found []diag.Deleted
	// index is the index of the last state that was checked completely.
	index uint64
}

// look recomputes d.found. The work is skipped if the state is unchanged and nothing was found last
// time.
func (d *deletedTopics) look(state *fsm.State, sessions *local.Sessions, now time.Time) {
	if d.index == state.Index() && len(d.found) == 0 {
		return
	}
	d.found = nil
	settled, reported := true, 0
	connected := sessions.All()
	deletions := slices.Collect(maps.Values(newest(state.History(history.Filter{
		Kind:  history.TopicDeleted,
		Limit: deletionsSeen,
		// Skip ephemeral topics, because they expire so often that they would push an accidental
		// deletion out of the result.
		Visible: func(topic string) bool { return !fsm.IsEphemeral(topic) },
	}))))
	slices.SortFunc(deletions, func(a, b history.Record) int {
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.Topic, b.Topic))
	})
	for _, last := range deletions {
		switch age := now.Sub(last.Time); {
		case age < findings.DeletionSettles:
			settled = false
		case age < findings.GoneFor && reported < maxReportedTopics:
			if still := stillWith(last.Topic, state, connected); len(still) > 0 {
				d.found = append(d.found, still...)
				reported++
			}
		}
	}
	if settled {
		d.index = state.Index()
	}
}

// stillWith returns the nsqds that have registered a topic on their connection, although the
// registry no longer lists the topic for them. The result is sorted by address and holds at most
// nsqdsTold nsqds.
func stillWith(topic string, state *fsm.State, connected []*local.Session) (still []diag.Deleted) {
	for _, s := range connected {
		if info, has := s.Has(topic); has && !state.Holds(topic, info.Producer()) {
			still = append(still, diag.Deleted{
				Topic: topic,
				Nsqd:  net.JoinHostPort(info.BroadcastAddress, strconv.Itoa(info.HTTPPort)),
				Name:  net.JoinHostPort(info.BroadcastAddress, strconv.Itoa(info.TCPPort)),
			})
		}
	}
	slices.SortFunc(still, func(a, b diag.Deleted) int { return cmp.Compare(a.Nsqd, b.Nsqd) })
	if len(still) > nsqdsTold {
		// Clone the slice so that the rest of its array can be freed.
		still = slices.Clone(still[:nsqdsTold])
		still[0].More = true
	}
	return still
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
