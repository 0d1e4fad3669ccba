package ctl

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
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

// reportLacking names the channels that nsqds lack. It is for commands that copy a whole registry,
// and must not create them: a channel that has no consumer any more would fill the disk.
func (p *program) reportLacking(ctx context.Context, isCopied func(topic string) bool) {
	topics, err := p.client.ChannelsOf(ctx, client.Linearizable, "from this cluster", isCopied)
	present := topology.Topics(topics).Lasting()
	var holders topology.Holders
	if err == nil {
		holders, err = nsqds.ReadHolders(ctx, p.client, present)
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

// putChannels creates the requested channels on the nsqds, and reports whether it created any.
func (p *program) putChannels(ctx context.Context, r nsqds.ChannelRequest) (created bool, err error) {
	if p.flags.skipNsqds {
		return false, nil
	}
	return p.fleet.PutChannels(ctx, r)
}
