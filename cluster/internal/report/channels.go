package report

import (
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// suspendedBy names the nsqds whose drops suspend a declaration.
func suspendedBy(facts fsm.ChannelFacts) (nsqds []string) {
	if !facts.IsDeclared() {
		return nil
	}
	for _, k := range facts.DroppedBy {
		nsqds = append(nsqds, k.String())
	}
	if facts.DroppedByMore {
		nsqds = append(nsqds, "unnamed nsqds")
	}
	return nsqds
}

// unheldChannels returns the channels that no nsqd has registered or is owed, although some nsqd has their topic.
func unheldChannels(state *fsm.State, now time.Time) (unheld []findings.UnheldChannel) {
	// The history only dates a channel, so that doctor does not advise deleting one that a client has just restored.
	isNew := make(map[fsm.Name]bool)
	for _, r := range state.History(history.Filter{Kind: history.ChannelCreated}) {
		isByClient := r.Producer == history.Producer{}
		isNew[fsm.Name{Topic: r.Topic, Channel: r.Channel}] = isByClient && now.Sub(r.Time) < findings.GoneFor
	}
	for name := range state.UnheldChannels {
		facts, _ := state.ChannelFacts(name)
		if facts.IsInForce() {
			continue
		}
		u := findings.UnheldChannel{Topic: name.Topic, Channel: name.Channel, DroppedBy: suspendedBy(facts)}
		u.New = isNew[name] && !facts.IsDropped()
		u.Deleted = !u.New && state.IsDeleted(name)
		unheld = append(unheld, u)
	}
	return unheld
}

// partialChannels returns the undeclared channels that are missing on some nsqds of their topic, but not on all.
func partialChannels(state *fsm.State) (partial []findings.PartialChannel) {
	for name, lacking := range state.PartialChannels {
		facts, _ := state.ChannelFacts(name)
		if facts.IsDeclared() {
			continue
		}
		p := findings.PartialChannel{
			Topic:       name.Topic,
			Channel:     name.Channel,
			Lacking:     lacking,
			Deleted:     state.IsDeleted(name),
			IsOnOneHost: facts.Holders == 1 && lacking > 1,
		}
		for n := range state.NsqdsWithout(name) {
			if !p.Add(n.Producer().String()) {
				break
			}
		}
		partial = append(partial, p)
	}
	return partial
}

// suspendedChannels returns the suspended declarations, except those of the unheld channels, which have a finding.
func suspendedChannels(state *fsm.State, unheld []findings.UnheldChannel) (suspended []findings.SuspendedChannel) {
	isUnheld := make(map[fsm.Name]bool)
	for _, u := range unheld {
		isUnheld[fsm.Name{Topic: u.Topic, Channel: u.Channel}] = true
	}
	for name := range state.SuspendedChannels {
		if facts, _ := state.ChannelFacts(name); !isUnheld[name] {
			suspended = append(suspended,
				findings.SuspendedChannel{Topic: name.Topic, Channel: name.Channel, DroppedBy: suspendedBy(facts)})
		}
	}
	return suspended
}

// dateChannels sets the Since field of each current channel, from the previous scan if that had it too.
func dateChannels(current, previous *findings.Registry, now time.Time) {
	date(current.Unheld, previous.Unheld, now, func(c *findings.UnheldChannel) (fsm.Name, *time.Time) {
		return fsm.Name{Topic: c.Topic, Channel: c.Channel}, &c.Since
	})
	date(current.Partial, previous.Partial, now, func(c *findings.PartialChannel) (fsm.Name, *time.Time) {
		return fsm.Name{Topic: c.Topic, Channel: c.Channel}, &c.Since
	})
	date(current.Suspended, previous.Suspended, now, func(c *findings.SuspendedChannel) (fsm.Name, *time.Time) {
		return fsm.Name{Topic: c.Topic, Channel: c.Channel}, &c.Since
	})
}

func date[T any](current, previous []T, now time.Time, fields func(*T) (name fsm.Name, since *time.Time)) {
	before := make(map[fsm.Name]time.Time)
	for i := range previous {
		name, since := fields(&previous[i])
		before[name] = *since
	}
	for i := range current {
		name, since := fields(&current[i])
		*since = sinceWhen(before[name], now, true)
	}
}
