package ctl

import (
	"context"
	"fmt"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
)

// missedChannels holds the channels of the cluster to join that the nsqds of an abandoned cluster lack, because
// they fetched their topics' channels from the wrong registry.
type missedChannels struct {
	// plan creates the wanted channels. It is made before the join, because afterwards the nsqds are not
	// listed until they reconnect.
	plan   nsqds.Plan
	wanted topology.Topics
	// doubtful holds the channels that an nsqd of the other cluster lacks too. They may be meant for some
	// hosts only, so they are only named.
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
	theirPlan, err := p.fleet.Through(there.Serving()).Plan(ctx, nsqds.Want{Channels: missed, UseDebug: true})
	if err != nil {
		return m, err
	}
	lackingThere := theirPlan.Lacking()
	m.wanted, m.doubtful = topology.Topics{}, topology.Topics{}
	for name := range nsqds.SetOf(missed) {
		kind := m.wanted
		if lackingThere[name] != nil {
			kind = m.doubtful
		}
		kind[name.Topic] = append(kind[name.Topic], name.Channel)
		slices.Sort(kind[name.Topic])
	}
	m.plan = holders.Plan(m.wanted, registered)
	return m, nil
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
