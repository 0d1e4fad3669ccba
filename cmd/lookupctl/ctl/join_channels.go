package ctl

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// missedChannels holds the channels of the cluster to join that the nsqds of an abandoned cluster lack, because
// they fetched their topics' channels from the wrong registry.
type missedChannels struct {
	// plan creates the wanted channels. It is made before the join, because afterwards the nsqds are not
	// listed until they reconnect.
	plan   nsqds.Plan
	wanted topology.Topics
	// doubtful holds the channels that are not declared there, and that an nsqd of the other cluster lacks or
	// has deleted. They may be meant for some hosts only, so they are only named.
	doubtful topology.Topics
}

// findMissedChannels compares the nsqds at --addr with the registry of the cluster at there.
func (p *program) findMissedChannels(ctx context.Context, ours, theirs joinSide, there *client.Client,
) (m missedChannels, err error) {
	if p.flags.skipNsqds || len(ours.nodes) == 0 {
		return m, nil
	}
	listed, err := p.fleet.List(ctx, client.Linearizable)
	if err != nil {
		return m, err
	}
	holders, err := p.fleet.Holders(ctx, listed, topology.Topics(ours.topics).Lasting())
	if err != nil {
		return m, err
	}
	registered := topology.Topics(theirs.topics).Lasting()
	missed := topology.Topics{}
	for name := range holders.Plan(registered, registered).Lacking() {
		missed[name.Topic] = append(missed[name.Topic], name.Channel)
	}
	states, err := p.statesThere(ctx, there, missed)
	if err != nil {
		return m, err
	}
	m.wanted, m.doubtful = topology.Topics{}, topology.Topics{}
	isMissed := nsqds.SetOf(missed)
	for _, c := range states {
		switch {
		case !isMissed[c.RegistryName]:
		case c.Abandoned: // It must not share a backlog either.
			registered[c.Topic] = topology.Without(registered[c.Topic], []string{c.Channel})
		case c.Declaration == api.Declared || c.Shared:
			m.wanted[c.Topic] = append(m.wanted[c.Topic], c.Channel)
		default:
			m.doubtful[c.Topic] = append(m.doubtful[c.Topic], c.Channel)
		}
	}
	m.plan = holders.Plan(m.wanted, registered)
	return m, nil
}

// statesThere returns the states of at least the missed channels in the cluster to join, sorted by name. A cluster that
// stores no declarations still says which channels its nsqds lack.
func (p *program) statesThere(ctx context.Context, there *client.Client, missed topology.Topics,
) ([]api.ChannelState, error) {
	if len(missed) == 0 {
		return nil, nil
	}
	fleet := p.fleet.Through(there.Serving())
	states, err := fleet.Lookupd.ChannelStates(ctx, "", client.Linearizable)
	if !client.IsUnavailableRoute(err) {
		return states, err
	}
	plan, err := fleet.Plan(ctx, nsqds.Want{Channels: missed, UseDebug: true})
	lacking := plan.Lacking()
	for name := range nsqds.SetOf(missed) {
		states = append(states, api.ChannelState{RegistryName: name, Shared: lacking[name] == nil})
	}
	slices.SortFunc(states, func(a, b api.ChannelState) int { return strings.Compare(a.Channel, b.Channel) })
	return states, err
}

// putMissedChannels creates the missed channels once the named replica has joined.
func (p *program) putMissedChannels(ctx context.Context, name string, m missedChannels) error {
	if len(m.doubtful) > 0 {
		p.out.Warn(fmt.Sprintf("some nsqds lack %s, which may be deliberate; if consumers need every message, run %s",
			listChannels(m.doubtful), p.createCommand(m.doubtful)))
	}
	if _, err := p.carryOut(ctx, m.plan, m.wanted); err != nil {
		return fmt.Errorf("%s has joined: %w", name, err)
	}
	return nil
}
