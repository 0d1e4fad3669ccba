package ctl

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/enroll"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/topology"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// applyPlan holds the differences between a file and the registry with its nsqds.
type applyPlan struct {
	changes    []topology.Change
	registered topology.Topics
	// lacking holds the nsqds that lack each declared channel.
	lacking map[api.RegistryName][]nsqds.Nsqd
	// pruned holds the undeclared channels of the declared topics, and holders says who has what. Both
	// are empty without --prune.
	pruned  topology.Topics
	holders nsqds.Holders
}

// planApply returns the changes that make the registry and the nsqds match the declared topics.
func (p *program) planApply(ctx context.Context, declared topology.Topics, o topology.Options) (*applyPlan, error) {
	registered, err := p.currentTopology(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the registry: %w", err)
	}
	plan := &applyPlan{registered: registered, pruned: topology.Topics{}}
	if o.Prune {
		for topic, channels := range declared {
			plan.pruned[topic] = enroll.Without(registered[topic], channels)
		}
		plan.holders, err = p.fleet.HoldersToPrune(ctx, plan.pruned)
	}
	if err == nil && !o.SkipNsqds {
		var steps nsqds.Plan
		steps, err = p.fleet.Plan(ctx, nsqds.Want{Channels: declared, Registered: registered, Exact: true})
		plan.lacking = steps.Lacking()
	}
	if err != nil {
		return nil, fmt.Errorf("list the nsqds' topics and channels: %w", err)
	}
	// A channel that an nsqd lacks has to be created, like one that the registry lacks.
	complete := maps.Clone(registered)
	for name := range plan.lacking {
		if channels, exists := complete[name.Topic]; exists {
			complete[name.Topic] = enroll.Without(channels, []string{name.Channel})
		}
	}
	holders := func(topic, channel string) []string { return nsqds.Names(plan.holders.Of(topic, channel)) }
	plan.changes = topology.Plan(declared, complete, holders, topology.Options{Prune: o.Prune, SkipNsqds: true})
	for i, c := range plan.changes {
		plan.changes[i].Nsqds = []string{}
		for _, n := range plan.nsqdsOf(c) {
			plan.changes[i].Nsqds = append(plan.changes[i].Nsqds, n.HTTPAddress())
		}
	}
	return plan, nil
}

// nsqdsOf returns the nsqds that a change names.
func (a *applyPlan) nsqdsOf(c topology.Change) []nsqds.Nsqd {
	if c.Action == topology.Held {
		return a.holders.Of(c.Topic, c.Channel)
	}
	return a.lacking[api.RegistryName{Topic: c.Topic, Channel: c.Channel}]
}

// want returns what the nsqds must get once the registry has the changes.
func (a *applyPlan) want() nsqds.Want {
	want := nsqds.Want{Channels: topology.Topics{}, Pruned: a.pruned}
	for _, c := range a.changes {
		if c.Action == topology.Create && c.Channel != "" {
			want.Channels[c.Topic] = append(want.Channels[c.Topic], c.Channel)
		}
	}
	return want
}

// countCreated returns how many topics and channels were created, in the registry or on an nsqd.
func (a *applyPlan) countCreated(outcomes []nsqds.Outcome) int {
	created := make(map[api.RegistryName]bool)
	for _, c := range a.changes {
		if c.Action == topology.Create && !slices.Contains(a.registered[c.Topic], c.Channel) {
			created[api.RegistryName{Topic: c.Topic, Channel: c.Channel}] = true
		}
	}
	for _, o := range outcomes {
		for _, channel := range o.Created {
			created[api.RegistryName{Topic: o.Topic, Channel: channel}] = true
		}
	}
	return len(created)
}
