package report

import (
	"math"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// registryOf scans all nsqds and topics in a state for anything that may need an operator's
// attention.
func registryOf(state *fsm.State, now time.Time) findings.Registry {
	var found findings.Registry
	nsqds, _ := state.FindProducers(fsm.Search{Limit: math.MaxInt})
	// replicasInUse holds the names of the replicas that have nsqds.
	replicasInUse, several := make(map[string]bool), false
	for _, n := range nsqds {
		name := n.Producer().String()
		live, local := 0, true
		for _, s := range n.Sessions {
			local = local && hostaddr.IsLoopback(s.From)
			if !s.Orphan {
				live++
				replicasInUse[s.Replica] = true
			}
		}
		several = several || live > 1
		if fault := hostaddr.Fault(n.BroadcastAddress); fault != "" &&
			(!local || !hostaddr.IsLoopback(n.BroadcastAddress)) {
			found.Addresses = append(found.Addresses, findings.WrongNsqd{Name: name, Host: n.Hostname, Fault: fault})
		}
	}
	if several {
		for _, rep := range state.Replicas() {
			if !rep.Lost && !replicasInUse[rep.Name] {
				found.Unused = append(found.Unused, rep.Name)
			}
		}
	}
	idle := make(map[string]bool)
	topics, _ := state.FindTopics(fsm.Search{Limit: math.MaxInt}, true)
	for _, t := range topics {
		if t.Channels > 0 && !fsm.IsEphemeral(t.Topic) {
			found.Idle = append(found.Idle, t.Topic)
			idle[t.Topic] = true
		}
	}
	found.Gone, found.MoreGone = goneNsqds(state, nsqds, idle, now)
	found.Sole = soleNsqds(state, nsqds)
	found.Drains = unclearDrains(state, nsqds)
	found.Unheld = unheldChannels(state, now)
	found.Partial = partialChannels(state, found.Unheld)
	found.Bare = bareTopics(state, now)
	return found
}

// unheldChannels returns the channels that no nsqd has registered, although some nsqd has their
// topic.
func unheldChannels(state *fsm.State, now time.Time) []findings.UnheldChannel {
	lastChange := make(map[fsm.Name]history.Record)
	for _, kind := range []history.Kind{history.ChannelCreated, history.Unregistered} {
		for _, r := range state.History(history.Filter{Kind: kind}) {
			if name := (fsm.Name{Topic: r.Topic, Channel: r.Channel}); r.Index >= lastChange[name].Index {
				lastChange[name] = r
			}
		}
	}
	var unheld []findings.UnheldChannel
	for name := range state.UnheldChannels {
		unheld = append(unheld, findings.UnheldChannel{
			Topic:   name.Topic,
			Channel: name.Channel,
			Deleted: lastChange[name].Kind == history.Unregistered,
			New: lastChange[name].Kind == history.ChannelCreated &&
				now.Sub(lastChange[name].Time) < findings.GoneFor,
		})
	}
	return unheld
}

// partialChannels returns the channels that are missing on some nsqds, except those in unheld, which
// are missing on all.
func partialChannels(state *fsm.State, unheld []findings.UnheldChannel) (partial []findings.PartialChannel) {
	const skipped = -1
	positions := make(map[fsm.Name]int)
	for _, c := range unheld {
		positions[fsm.Name{Topic: c.Topic, Channel: c.Channel}] = skipped
	}
	for gap := range state.Gaps(fsm.AllTopics) {
		nsqd := gap.Nsqd.Producer().String()
		for _, channel := range gap.Missing {
			name := fsm.Name{Topic: gap.Topic, Channel: channel}
			if _, seen := positions[name]; !seen {
				positions[name] = len(partial)
				partial = append(partial, findings.PartialChannel{Topic: gap.Topic, Channel: channel})
			}
			if i := positions[name]; i != skipped {
				partial[i].Add(nsqd)
			}
		}
	}
	return partial
}

// datePartial sets the Since field of each current channel, from the previous scan if that had it too.
func datePartial(current, previous []findings.PartialChannel, now time.Time) {
	since := make(map[fsm.Name]time.Time)
	for _, p := range previous {
		since[fsm.Name{Topic: p.Topic, Channel: p.Channel}] = p.Since
	}
	for i, p := range current {
		current[i].Since = sinceWhen(since[fsm.Name{Topic: p.Topic, Channel: p.Channel}], now, true)
	}
}

// conflictsOf converts the registry's address conflicts for the status.
func conflictsOf(s *fsm.State) []api.Conflict {
	all := []api.Conflict{}
	for _, c := range s.Conflicts() {
		conflict := api.Conflict{Producer: c.Producer.String()}
		for _, claim := range c.Claims {
			rep, _ := s.Replica(claim.Session.Replica)
			conflict.Claims = append(conflict.Claims, api.Claim{
				Hostname:      claim.Info.Hostname,
				RemoteAddress: claim.Info.RemoteAddress,
				Replica:       rep.Name,
			})
		}
		all = append(all, conflict)
	}
	return all
}

// RegistryStatus summarizes a state for the status.
func RegistryStatus(s *fsm.State, c fsm.Counts) api.RegistryStatus {
	return api.RegistryStatus{
		Conflicts:   conflictsOf(s),
		Index:       s.Index(),
		Fingerprint: s.Fingerprint().String(),
		Topics:      c.Topics,
		Channels:    c.Channels,
		Producers:   c.Producers,
		Sessions:    c.Sessions,
		Orphans:     c.Orphans,
		Tombstones:  c.Tombstones,
		EntryFormat: s.Format(),
		LogLevel:    s.Format(),
	}
}
