package report

import (
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

const (
	// maxGaps bounds a scan, because each nsqd may lack a channel of each topic. gapChannels bounds a gap's lists.
	maxGaps     = 1000
	gapChannels = 20
	// stalledFor is how long no gap must have closed before the others count as stuck, and not as queued.
	stalledFor = 4 * time.Second
)

// gapsOf returns the first topics that lack wanted channels on a connected nsqd, as far as the registry can tell.
func gapsOf(state *fsm.State) (gaps []findings.Gap) {
	owed := make(map[string]bool)
	for topic, nsqd := range state.MayBeOwed(fsm.AllTopics) {
		if len(gaps) == maxGaps {
			return gaps
		}
		debt := state.Debt(nsqd, topic, fsm.Arrival{}, nil)
		if len(debt.Owed) == 0 || !state.IsConnected(nsqd) {
			continue
		}
		isBare, blockers := !state.HasChannelOn(nsqd, topic), []string(nil)
		if isBare {
			blockers = debt.Blockers()
		}
		g := newGap(state, nsqd, topic, debt.Owed, blockers)
		g.IsBare, owed[topic] = isBare, true
		gaps = append(gaps, g)
	}
	for topic, nsqds := range state.NsqdsWithoutChannels {
		if owed[topic] { // Each of these nsqds is owed the topic's declared channel too.
			continue
		}
		common := state.CommonChannels(topic)
		if len(common) == 0 {
			continue
		}
		for _, nsqd := range nsqds[:min(len(nsqds), maxGaps-len(gaps))] {
			g := newGap(state, nsqd, topic, common, nil)
			g.IsBare, g.Cause = true, findings.NotOwed
			gaps = append(gaps, g)
		}
	}
	return gaps
}

// newGap returns the gap of an nsqd that lacks the wanted channels of a topic.
func newGap(state *fsm.State, nsqd fsm.ProducerKey, topic string, wanted, blockers []string) findings.Gap {
	row, _ := state.Producer(nsqd)
	g := findings.Gap{
		TopicOnNsqd: findings.TopicOnNsqd{Topic: topic, Nsqd: nsqd.String()},
		HTTPAddress: net.JoinHostPort(nsqd.Address, strconv.Itoa(row.HTTPPort)),
		Channels:    slices.Clone(wanted[:min(len(wanted), gapChannels)]),
		Wanted:      len(wanted),
		Blockers:    slices.Clone(blockers[:min(len(blockers), gapChannels)]),
		Cause:       findings.Unrepaired,
	}
	if len(blockers) > 0 {
		g.Cause = findings.Blocked
	}
	for _, s := range row.Sessions {
		if !s.Orphan {
			g.Replicas = append(g.Replicas, s.SessionKey.Replica)
		}
	}
	for _, channel := range slices.Concat(g.Channels, g.Blockers) {
		name := fsm.Name{Topic: topic, Channel: channel}
		facts, exists := state.ChannelFacts(name)
		if !facts.IsInForce() {
			g.Undeclared = append(g.Undeclared, channel)
		}
		if !exists || state.IsDeleted(name) {
			g.Deleted = append(g.Deleted, channel)
		}
	}
	return g
}

// gapClock tells the gaps that are stuck from those that wait for their turn. A large apply, or a fleet that returns,
// opens more gaps than can be closed in findings.OwedFor.
type gapClock struct {
	// advancedAt holds, by gap, when a gap that was at least as old last closed. Younger ones do not count, or a busy
	// cluster would hide a stuck gap for good.
	advancedAt map[string]time.Time
}

// date sets the Since field of each current gap, from the previous scan if that had it too.
func (c *gapClock) date(current, previous []findings.Gap, now time.Time) {
	closed := make(map[string]findings.Gap)
	for _, g := range previous {
		closed[g.String()] = g
	}
	for i := range current {
		g := &current[i]
		if g.Since = now; continues(*g, closed[g.String()]) {
			g.Since = closed[g.String()].Since
		}
		delete(closed, g.String())
	}
	advancedAt := make(map[string]time.Time)
	oldestClosed := now
	for _, g := range closed {
		if g.Since.Before(oldestClosed) {
			oldestClosed = g.Since
		}
	}
	for _, g := range current {
		if advancedAt[g.String()] = c.advancedAt[g.String()]; !oldestClosed.After(g.Since) {
			advancedAt[g.String()] = now
		}
	}
	c.advancedAt = advancedAt
}

// continues reports whether a gap is still the one that an earlier scan has found at its place. A bare topic starts
// anew with each further channel, as its repair does.
func continues(g, earlier findings.Gap) bool {
	if g.IsBare && g.Wanted > earlier.Wanted {
		return false
	}
	wasMissing := func(channel string) bool { return slices.Contains(earlier.Channels, channel) }
	return slices.ContainsFunc(g.Channels, wasMissing)
}

// stuck returns the gaps that were stuck at a time when they were seen to be open.
func (c *gapClock) stuck(gaps []findings.Gap, seenAt time.Time) (stuck []findings.Gap) {
	for _, g := range gaps {
		if seenAt.Sub(g.Since) >= findings.OwedFor && seenAt.Sub(c.advancedAt[g.String()]) >= stalledFor {
			stuck = append(stuck, g)
		}
	}
	return stuck
}
