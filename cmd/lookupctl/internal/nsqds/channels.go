package nsqds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// ChannelRequest describes the channels that a command wants on the nsqds.
type ChannelRequest struct {
	Channels []api.RegistryName
	// Known lists what the command has already found missing. If one of these nsqds fails, so does
	// the command.
	Known []api.MissingChannel
	// KnowsAll is set if nothing else is missing.
	KnowsAll bool
	// SharesBacklog gives a topic's waiting messages to its other registered channels too. A lost
	// backlog cannot be brought back, whereas a surplus channel can be deleted.
	SharesBacklog bool
}

// Wanted returns the requested channels, except the ephemeral ones, which an nsqd keeps only for a
// connected consumer.
func (r ChannelRequest) Wanted() topology.Topics {
	topics := topology.Topics{}
	for _, n := range r.Channels {
		if n.Channel != "" && !topology.IsEphemeral(n.Channel) {
			topics[n.Topic] = append(topics[n.Topic], n.Channel)
		}
	}
	return topics
}

// PutChannels creates the requested channels on each nsqd that has their topic and lacks them. It
// calls no other nsqd, and reports whether it created any channel.
func (f *Fleet) PutChannels(ctx context.Context, r ChannelRequest) (created bool, err error) {
	wanted := r.Wanted()
	if len(wanted) == 0 {
		return false, nil
	}
	work, required := make(map[string][]topicGap), make(map[string]bool)
	for _, g := range f.gapsFor(ctx, r, wanted) {
		work[g.nsqd] = append(work[g.nsqd], g)
	}
	for _, m := range r.Known {
		for _, nsqd := range m.Nodes {
			required[nsqd] = true
		}
	}
	var mu sync.Mutex // guards the results
	var paused, missed error
	_ = client.ForEach(ctx, f.Out, "creating channels on nsqds", slices.Sorted(maps.Keys(work)),
		func(ctx context.Context, nsqd string) error {
			for _, g := range work[nsqd] {
				repair := &repair{Fleet: f, topicGap: g}
				err := repair.run(ctx, wanted[g.Topic], r.SharesBacklog)
				mu.Lock()
				created = created || repair.created > 0
				if errors.Is(err, errLeftPaused) {
					paused = err
				} else if err != nil && required[nsqd] {
					missed = fmt.Errorf("the registry is changed, but nsqd %s still lacks channels",
						f.Names.NameOf(nsqd))
				}
				mu.Unlock()
				if err != nil {
					break // An unreachable nsqd must not cost a timeout for each of its topics.
				}
			}
			return nil // The other nsqds must still get their channels.
		})
	if ctx.Err() != nil {
		f.WarnUnfinished(wanted)
	}
	return created, cmp.Or(ctx.Err(), paused, missed)
}

// WarnUnfinished names the channels that a command has registered before it stopped early.
func (f *Fleet) WarnUnfinished(wanted topology.Topics) {
	if len(wanted) > 0 {
		f.Out.Warn("nsqds may still lack " + output.Abbreviate(channelPaths(wanted), maxNames) +
			"; run the command again")
	}
}

// channelPaths returns each channel as topic/channel.
func channelPaths(topics topology.Topics) (paths []string) {
	for topic, channels := range topics {
		for _, channel := range channels {
			paths = append(paths, topic+"/"+channel)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// gapsFor returns the gaps that a request may concern, and warns of the nsqds that it cannot know.
func (f *Fleet) gapsFor(ctx context.Context, r ChannelRequest, wanted topology.Topics) []topicGap {
	var only string
	if len(wanted) == 1 {
		only = slices.Collect(maps.Keys(wanted))[0]
	}
	gaps, offline, err := readGaps(ctx, f.Lookupd, only)
	if err != nil {
		gaps, err = f.guessGaps(ctx, r, wanted)
	}
	if err != nil {
		f.Out.Warn(fmt.Sprintf("the nsqds may lack the channels, because they could not be listed: %v", err))
	}
	reported, _ := f.Lookupd.Offline(ctx) // nsqlookupd does not know, and a limited token is not told.
	for _, n := range reported {
		// The finding outlasts the nsqd's return by a few seconds.
		if !slices.ContainsFunc(gaps, func(g topicGap) bool { return f.Names.NameOf(g.nsqd) == n.Producer }) {
			offline = append(offline, n.Producer)
		}
	}
	if slices.Sort(offline); len(offline) > 0 {
		f.Out.Warn(fmt.Sprintf("offline nsqds do not get %s: %s; run the command again when they are back",
			output.Abbreviate(channelPaths(wanted), maxNames),
			output.Abbreviate(slices.Compact(offline), maxListed)))
	}
	return gaps
}

// guessGaps stands in for a server that cannot list the gaps. Unless the request knows better, every
// nsqd of a topic may lack all its channels.
func (f *Fleet) guessGaps(ctx context.Context, r ChannelRequest, wanted topology.Topics) ([]topicGap, error) {
	var gaps []topicGap
	add := func(topic, nsqd string) {
		gaps = append(gaps, topicGap{LackingTopic: api.LackingTopic{Topic: topic}, nsqd: nsqd, guessed: true})
	}
	for _, m := range r.Known {
		for _, nsqd := range m.Nodes {
			add(m.Topic, nsqd)
		}
	}
	var nodes []client.Node
	var err error
	if !r.KnowsAll {
		nodes, err = f.Lookupd.Nodes(ctx, client.Linearizable)
	}
	for _, n := range nodes {
		for _, t := range n.Topics {
			if wanted[t.Name] != nil {
				add(t.Name, n.HTTPAddress())
			}
		}
	}
	registered := topology.Topics{}
	if r.SharesBacklog && err == nil {
		registered, err = f.Lookupd.ChannelsOf(ctx, client.Linearizable, "from this cluster",
			func(topic string) bool { return wanted[topic] != nil })
	}
	for i, g := range gaps {
		channels := slices.DeleteFunc(slices.Concat(wanted[g.Topic], registered[g.Topic]), topology.IsEphemeral)
		slices.Sort(channels)
		gaps[i].Missing = slices.Compact(channels)
	}
	compare := func(a, b topicGap) int { return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.nsqd, b.nsqd)) }
	slices.SortFunc(gaps, compare)
	return slices.CompactFunc(gaps, func(a, b topicGap) bool { return compare(a, b) == 0 }), err
}
