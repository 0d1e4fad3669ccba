package ctl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// An nsqd fetches a topic's channels only when it creates the topic, so a channel that is added to the
// registry later receives nothing. Every command that asks for certain channels ends with putChannels.

// nsqdChannelsHelp describes putChannels in the help of those commands.
const nsqdChannelsHelp = `

Each nsqd that has the topic and lacks a channel gets it through its HTTP API.
If messages are waiting in the topic, it is paused meanwhile, so that every new
channel receives them. If an nsqd fails, run the command again. --skip-nsqds
changes only the registry.`

// lostMessages tells the operator what no undelete or restore can do.
const lostMessages = "cannot be brought back: messages that were queued when an nsqd deleted the topic or " +
	"channel, and a backlog that a reconnecting consumer's channel has already taken"

func (p *program) addSkipNsqds(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.flags.skipNsqds, "skip-nsqds", false, "create channels only in the registry")
}

// putChannels creates the wanted channels on each nsqd that has their topic and lacks them. A failure
// is a warning, unless it concerns an nsqd in missing, which lists what the registry knows to be missing.
func (p *program) putChannels(ctx context.Context, wanted []api.RegistryName, missing []api.MissingChannel) error {
	if p.flags.skipNsqds {
		return nil
	}
	work, required := p.channelsByNsqd(ctx, wanted), make(map[string]bool)
	for _, m := range missing {
		for _, nsqd := range m.Nodes {
			work.add(nsqd, m.Topic, m.Channel)
			required[nsqd] = true
		}
	}
	client := p.nsqdAPI()
	defer client.HTTP.CloseIdleConnections()
	var mu sync.Mutex // guards missed
	var missed error
	_ = forEach(ctx, p, "creating channels on nsqds", slices.Sorted(maps.Keys(work)),
		func(ctx context.Context, nsqd string) error {
			if err := p.putOnNsqd(ctx, client, nsqd, work[nsqd]); err != nil && ctx.Err() == nil {
				p.warn(fmt.Sprintf("%v; a missing channel will not receive that nsqd's messages%s, "+
					"then run the command again", err, adviceOnNsqd(err)))
				mu.Lock()
				defer mu.Unlock()
				if required[nsqd] {
					missed = fmt.Errorf("the registry is changed, but nsqd %s still lacks channels",
						p.names.nameOf(nsqd))
				}
			}
			return nil // The other nsqds must still get their channels.
		})
	return cmp.Or(ctx.Err(), missed)
}

// nsqdChannels maps an nsqd's HTTP address to the channels that it should have.
type nsqdChannels map[string]topology.Topics

func (c nsqdChannels) add(nsqd, topic string, channels ...string) {
	if c[nsqd] == nil {
		c[nsqd] = topology.Topics{}
	}
	c[nsqd][topic] = append(c[nsqd][topic], channels...)
}

// channelsByNsqd assigns each channel to the nsqds that have its topic. It omits ephemeral channels,
// which an nsqd keeps only for a connected consumer.
func (p *program) channelsByNsqd(ctx context.Context, wanted []api.RegistryName) nsqdChannels {
	work, topics := nsqdChannels{}, topology.Topics{}
	for _, n := range wanted {
		if n.Channel != "" && !strings.HasSuffix(n.Channel, "#ephemeral") {
			topics[n.Topic] = append(topics[n.Topic], n.Channel)
		}
	}
	if len(topics) == 0 {
		return work
	}
	nodes, err := p.client.nodes(ctx, linearizable)
	if err != nil {
		p.warn(fmt.Sprintf("the nsqds may lack the channels, because they could not be listed: %v", err))
	}
	for _, n := range nodes {
		for _, t := range n.Topics {
			if channels := topics[t.Name]; channels != nil {
				work.add(n.httpAddress(), t.Name, channels...)
			}
		}
	}
	return work
}

// putOnNsqd creates channels on one nsqd, topic by topic. It stops at the first failure, so that an
// unreachable nsqd costs one timeout.
func (p *program) putOnNsqd(ctx context.Context, client nsqdapi.Client, nsqd string, topics topology.Topics) error {
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		state, exists, err := client.Topic(ctx, nsqd, topic)
		if err != nil {
			return err
		}
		where := "topic " + topic + " on " + p.names.nameOf(nsqd)
		unpause := "curl -X POST " + findings.Quote("http://"+nsqd+"/topic/unpause?"+params("topic", topic).Encode())
		if state.Paused {
			p.note("%s was already paused, and stays paused; to unpause it: %s", where, unpause)
		}
		lacking := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(topics[topic]))), state.HasChannel)
		if !exists || len(lacking) == 0 {
			continue
		}
		// Stopping halfway would give the whole backlog to the channels that exist by then.
		stop := context.AfterFunc(ctx, func() {
			p.note("finishing %s; if you interrupt again, it may stay paused until you run: %s", where, unpause)
		})
		err, stillPaused := client.AddChannels(context.WithoutCancel(ctx), nsqd, state, lacking)
		stop()
		if stillPaused != nil {
			p.warn(fmt.Sprintf("%s may still be paused, and would deliver nothing; to unpause it: %s", where, unpause))
		}
		if err := cmp.Or(err, stillPaused); err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}
		gets := findings.Count(state.Depth, "waiting message")
		if len(state.Channels) > 0 {
			gets += ", but none that the topic's other channels have already taken"
		}
		p.note("%s: created %s, with %s", where, abbreviate(lacking, maxSuggestions), gets)
	}
	return nil
}

// reportLacking names the channels that nsqds lack. It is for commands that copy a whole registry,
// and must not create them: a channel that has no consumer any more would fill the disk.
func (p *program) reportLacking(ctx context.Context, isCopied func(topic string) bool) {
	topics, err := p.channelsOf(ctx, p.client, linearizable, "from this cluster", isCopied)
	var holders topology.Holders
	if err == nil {
		holders, err = p.client.holders(ctx)
	}
	if err != nil {
		p.warn(fmt.Sprintf("could not check whether the nsqds have the channels: %v", err))
		return
	}
	present := topology.Topics(topics).Lasting()
	lacking := topology.Plan(present, present, holders, topology.Options{})
	for _, c := range lacking {
		p.warn(fmt.Sprintf("channel %s of topic %s is missing on %s, and receives no messages there",
			c.Channel, c.Topic, abbreviate(p.names.ofAll(c.Nsqds), maxNsqdsListed)))
	}
	if len(lacking) > 0 {
		p.note("  to create them, after deleting any that no consumer reads: %s | %s",
			p.pastable("lookupctl export"), p.pastable("lookupctl apply -f -"))
	}
}
