package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// An nsqd fetches a topic's channels only when it creates the topic, so a channel that is added to the
// registry later receives nothing. Every command that asks for certain channels ends with putChannels.

// nsqdChannelsHelp describes putChannels in the help of those commands.
const nsqdChannelsHelp = `

Each nsqd that has the topic and lacks a channel gets it through its HTTP API.
A topic that has no channel and gets several is paused meanwhile, so that all of
them receive its waiting messages. If the topic may still be paused afterwards,
the command prints how to finish, and exits with 1. An offline nsqd causes a
warning: run the command again when it is back. --skip-nsqds changes only the
registry.`

// These sentences state the exit code of a command that cannot reach an nsqd.
const (
	warnsOfNsqdsHelp = "\n\nIf an nsqd fails, the command prints a warning and exits with 0."
	failsOnNsqdsHelp = "\n\nIf an nsqd that lacks a channel fails, the command exits with 1."
)

// lostMessages tells the operator what no undelete or restore can do.
const lostMessages = "messages that were queued when an nsqd deleted the topic or channel cannot be brought back"

func (p *program) addSkipNsqds(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.flags.skipNsqds, "skip-nsqds", false, "create channels only in the registry")
}

// channelRequest describes the channels that a command wants on the nsqds.
type channelRequest struct {
	channels []api.RegistryName
	// known lists what the command has already found missing. If one of these nsqds fails, so does
	// the command.
	known []api.MissingChannel
	// knowsAll is set if nothing else is missing.
	knowsAll bool
	// sharesBacklog gives a topic's waiting messages to its other registered channels too. A lost
	// backlog cannot be brought back, whereas a surplus channel can be deleted.
	sharesBacklog bool
}

// wanted returns the requested channels, except the ephemeral ones, which an nsqd keeps only for a
// connected consumer.
func (r channelRequest) wanted() topology.Topics {
	topics := topology.Topics{}
	for _, n := range r.channels {
		if n.Channel != "" && !topology.IsEphemeral(n.Channel) {
			topics[n.Topic] = append(topics[n.Topic], n.Channel)
		}
	}
	return topics
}

// putChannels creates the requested channels on each nsqd that has their topic and lacks them. It
// calls no other nsqd, and reports whether it created any channel.
func (p *program) putChannels(ctx context.Context, r channelRequest) (created bool, err error) {
	wanted := r.wanted()
	if p.flags.skipNsqds || len(wanted) == 0 {
		return false, nil
	}
	work, required := make(map[string][]topicGap), make(map[string]bool)
	for _, g := range p.gapsFor(ctx, r, wanted) {
		work[g.nsqd] = append(work[g.nsqd], g)
	}
	for _, m := range r.known {
		for _, nsqd := range m.Nodes {
			required[nsqd] = true
		}
	}
	nsqdAPI := p.nsqdAPI()
	defer nsqdAPI.HTTP.CloseIdleConnections()
	var mu sync.Mutex // guards the results
	var paused, missed error
	_ = client.ForEach(ctx, p.out, "creating channels on nsqds", slices.Sorted(maps.Keys(work)),
		func(ctx context.Context, nsqd string) error {
			for _, g := range work[nsqd] {
				repair := &repair{program: p, nsqds: nsqdAPI, topicGap: g}
				err := repair.run(ctx, wanted[g.Topic], r.sharesBacklog)
				mu.Lock()
				created = created || repair.created > 0
				if errors.Is(err, errLeftPaused) {
					paused = err
				} else if err != nil && required[nsqd] {
					missed = fmt.Errorf("the registry is changed, but nsqd %s still lacks channels",
						p.names.NameOf(nsqd))
				}
				mu.Unlock()
				if err != nil {
					break // An unreachable nsqd must not cost a timeout for each of its topics.
				}
			}
			return nil // The other nsqds must still get their channels.
		})
	if ctx.Err() != nil {
		p.warnUnfinished(wanted)
	}
	return created, cmp.Or(ctx.Err(), paused, missed)
}

// warnUnfinished names the channels that a command has registered before it stopped early.
func (p *program) warnUnfinished(wanted topology.Topics) {
	if len(wanted) > 0 && !p.flags.skipNsqds {
		p.out.Warn("nsqds may still lack " + output.Abbreviate(channelPaths(wanted), maxSuggestions) +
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
func (p *program) gapsFor(ctx context.Context, r channelRequest, wanted topology.Topics) []topicGap {
	var only string
	if len(wanted) == 1 {
		only = slices.Collect(maps.Keys(wanted))[0]
	}
	gaps, offline, err := readGaps(ctx, p.client, only)
	if err != nil {
		gaps, err = p.guessGaps(ctx, r, wanted)
	}
	if err != nil {
		p.out.Warn(fmt.Sprintf("the nsqds may lack the channels, because they could not be listed: %v", err))
	}
	reported, _ := p.client.Offline(ctx) // nsqlookupd does not know, and a limited token is not told.
	for _, n := range reported {
		// The finding outlasts the nsqd's return by a few seconds.
		if !slices.ContainsFunc(gaps, func(g topicGap) bool { return p.names.NameOf(g.nsqd) == n.Producer }) {
			offline = append(offline, n.Producer)
		}
	}
	if slices.Sort(offline); len(offline) > 0 {
		p.out.Warn(fmt.Sprintf("offline nsqds do not get %s: %s; run the command again when they are back",
			output.Abbreviate(channelPaths(wanted), maxSuggestions),
			output.Abbreviate(slices.Compact(offline), maxNsqdsListed)))
	}
	return gaps
}

// guessGaps stands in for a server that cannot list the gaps. Unless the request knows better, every
// nsqd of a topic may lack all its channels.
func (p *program) guessGaps(ctx context.Context, r channelRequest, wanted topology.Topics) ([]topicGap, error) {
	var gaps []topicGap
	add := func(topic, nsqd string) {
		gaps = append(gaps, topicGap{LackingTopic: api.LackingTopic{Topic: topic}, nsqd: nsqd, guessed: true})
	}
	for _, m := range r.known {
		for _, nsqd := range m.Nodes {
			add(m.Topic, nsqd)
		}
	}
	var nodes []Node
	var err error
	if !r.knowsAll {
		nodes, err = p.client.Nodes(ctx, client.Linearizable)
	}
	for _, n := range nodes {
		for _, t := range n.Topics {
			if wanted[t.Name] != nil {
				add(t.Name, n.HTTPAddress())
			}
		}
	}
	registered := topology.Topics{}
	if r.sharesBacklog && err == nil {
		registered, err = p.client.ChannelsOf(ctx, client.Linearizable, "from this cluster",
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

// reportLacking names the channels that nsqds lack. It is for commands that copy a whole registry,
// and must not create them: a channel that has no consumer any more would fill the disk.
func (p *program) reportLacking(ctx context.Context, isCopied func(topic string) bool) {
	topics, err := p.client.ChannelsOf(ctx, client.Linearizable, "from this cluster", isCopied)
	present := topology.Topics(topics).Lasting()
	var holders topology.Holders
	if err == nil {
		holders, err = readHolders(ctx, p.client, present)
	}
	if err != nil {
		p.out.Warn(fmt.Sprintf("could not check whether the nsqds have the channels: %v", err))
		return
	}
	lacking := topology.Plan(present, present, holders, topology.Options{})
	for _, c := range lacking {
		p.out.Warn(fmt.Sprintf("channel %s of topic %s is missing on %s, and receives no messages there",
			c.Channel, c.Topic, output.Abbreviate(p.names.OfAll(c.Nsqds), maxNsqdsListed)))
	}
	if len(lacking) > 0 {
		p.out.Note("  to create them, after deleting any that no consumer reads: %s | %s",
			p.pastable("lookupctl export"), p.pastable("lookupctl apply -f -"))
	}
}
