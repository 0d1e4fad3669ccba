package ctl

import (
	"context"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// sharedHeading begins the output of export --on-every-nsqd.
const sharedHeading = "# Only the channels that every nsqd of their topic had. Do not apply this file with --prune.\n"

// onEveryNsqd returns the given topics with only the channels that can be declared without creating them anywhere.
//
// One nsqd is enough to vouch for a channel, because an nsqd that creates the topic later fetches all its channels
// anyway. Without any nsqd, a deleted channel looks like one that waits for its topic.
func (p *program) onEveryNsqd(ctx context.Context, all topology.Topics) (topology.Topics, error) {
	states, err := p.client.ChannelStates(ctx, "", client.Linearizable)
	if client.IsUnavailableRoute(err) {
		err = fmt.Errorf("--on-every-nsqd needs raftlookupd 1.6 or later: %w", err)
	}
	if err == nil {
		err = p.requireNoOfflineNsqd(ctx)
	}
	if err != nil {
		return nil, err
	}
	shared, omitted := topology.Topics{}, topology.Topics{}
	for topic := range all {
		shared[topic] = []string{}
	}
	for _, c := range states {
		switch {
		case shared[c.Topic] == nil || topology.IsEphemeral(c.Channel):
		case c.Shared && c.Nsqds > 0:
			shared[c.Topic] = append(shared[c.Topic], c.Channel)
		case c.Declaration != api.Declared:
			omitted[c.Topic] = append(omitted[c.Topic], c.Channel)
		}
	}
	for _, part := range output.JoinInParts(channelPaths(omitted)) {
		p.out.Note("omitted, because an nsqd lacks them or their topic has no nsqd: %s", part)
	}
	return shared, nil
}

// requireNoOfflineNsqd fails while an nsqd is away that may lack a channel on purpose. A drained one may never return,
// so it causes only a warning.
func (p *program) requireNoOfflineNsqd(ctx context.Context) error {
	offline, err := p.fleet.JustLeft(ctx)
	if err != nil {
		return fmt.Errorf("list the offline nsqds: %w", err)
	}
	reported, err := p.client.Offline(ctx)
	if err != nil {
		return fmt.Errorf("list the offline nsqds: %w", err)
	}
	for _, n := range reported {
		offline = append(offline, n.Producer)
	}
	drained := p.client.DrainedAndGone(ctx)
	if offline = topology.Without(offline, drained); len(offline) > 0 {
		slices.Sort(offline)
		return fmt.Errorf("the channels of offline nsqds are unknown: %s; start them, or retire those that are "+
			"gone for good with '%s'", output.Abbreviate(slices.Compact(offline), maxNsqdsListed),
			p.pastable("lookupctl drain --offline"))
	}
	if len(drained) > 0 {
		p.out.Warn("these drained nsqds are offline, and get the channels that you declare if they return: " +
			output.Abbreviate(drained, maxNsqdsListed))
	}
	return nil
}
