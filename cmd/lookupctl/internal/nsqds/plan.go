package nsqds

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Want describes the channels that a command wants on the nsqds of their topics. An nsqd fetches a
// topic's channels only when it creates the topic, so one that is registered later receives nothing.
type Want struct {
	Channels topology.Topics
	// Registered holds all topics and channels of the registry, if the command has read them. If it
	// is nil, the wanted channels must be registered.
	Registered topology.Topics
	// Pruned holds channels that must not be created, even to share a backlog.
	Pruned topology.Topics
	// Seen lists what the command has already found missing, by HTTP address.
	Seen []api.MissingChannel
	// UseDebug lets a lookupd without /cluster/missing-channels answer from /debug, which is large and
	// needs a permission. Otherwise the plan has a step for every nsqd of a topic, which asks that nsqd.
	UseDebug bool
}

// ChannelsOf returns the channels among names, except the ephemeral ones, which an nsqd keeps only
// for a connected consumer.
func ChannelsOf(names []api.RegistryName) topology.Topics {
	topics := topology.Topics{}
	for _, n := range names {
		if n.Channel != "" && !topology.IsEphemeral(n.Channel) {
			topics[n.Topic] = append(topics[n.Topic], n.Channel)
		}
	}
	return topics
}

// Plan is what it takes to give the nsqds the wanted channels.
type Plan struct {
	// Steps is sorted by nsqd and topic.
	Steps []Step
	// JustLeft names the nsqds that have just disconnected. What they lack is unknown.
	JustLeft []string
}

// Step is a topic on one nsqd, with the channels to create.
type Step struct {
	Nsqd  Nsqd
	Topic string
	// Channels is sorted, and never empty.
	Channels []string
	// IsGuess is set if the nsqd may have had the channels all along.
	IsGuess bool
	// forBacklog holds the other registered channels that the nsqd lacks, except dropped ones. They are
	// created only to share waiting messages.
	forBacklog []string
	// owed holds the channels that the replicas also try to create.
	owed  []string
	state topicState
}

// topicState is what the lookupd knows about a topic on one nsqd.
type topicState int

const (
	// unknown means that only the nsqd can say which channels it has.
	unknown topicState = iota
	hasChannel
	// noChannel means that the topic keeps its messages for the first channel.
	noChannel
)

// gap is a topic on one nsqd, with the registered or wanted channels that it lacks.
type gap struct {
	nsqd    Nsqd
	topic   string
	missing []string
	// owed and dropped are described at api.LackingTopic. Only replicas know them.
	owed, dropped []string
	state         topicState
	isGuess       bool
}

// gapSource says what the nsqds of the wanted topics lack. It may report other topics too.
type gapSource interface {
	gaps(context.Context, Want) (gaps []gap, justLeft []string, err error)
}

// Plan makes a step for each topic on each nsqd that lacks a wanted channel. It calls no nsqd.
func (f *Fleet) Plan(ctx context.Context, w Want) (Plan, error) {
	plan, err := makePlan(ctx, missingChannelsRoute{f}, w)
	firstErr, wasDenied := err, client.IsDenied(err)
	if client.IsUnavailableRoute(err) {
		plan, err = makePlan(ctx, olderRoutes{f}, w)
	}
	// To a client that may read only other topics, the older routes list no nsqd instead of failing.
	if (wasDenied || client.IsDenied(err)) && len(plan.Steps) == 0 && len(w.Seen) > 0 {
		return makePlan(ctx, seenGaps{}, w)
	}
	if wasDenied && f.Lookupd.Partial() != nil {
		return Plan{}, firstErr
	}
	return plan, err
}

// MissingOn returns the registered channels that a listed nsqd lacks, among those of its own topics. It
// calls no nsqd, and fails instead of guessing if the lookupd has no /cluster/missing-channels.
func (f *Fleet) MissingOn(ctx context.Context, n Nsqd) (topology.Topics, error) {
	if len(n.topics) == 0 {
		return nil, nil
	}
	registered, err := f.registered(ctx, Want{}, func(string) bool { return true })
	if err != nil {
		return nil, err
	}
	w := Want{Channels: topology.Topics{}, Registered: registered}
	for _, t := range n.topics {
		w.Channels[t.Name] = registered[t.Name]
	}
	plan, err := makePlan(ctx, missingChannelsRoute{f}, w)
	missing := topology.Topics{}
	for _, step := range plan.Steps {
		if keyOf(step.Nsqd.Producer) == keyOf(n.Producer) {
			missing[step.Topic] = step.Channels
		}
	}
	return missing, err
}

func makePlan(ctx context.Context, source gapSource, w Want) (Plan, error) {
	gaps, justLeft, err := source.gaps(ctx, w)
	if err != nil {
		return Plan{}, err
	}
	plan := planFor(gaps, w)
	plan.JustLeft = justLeft
	return plan, nil
}

// planFor makes a step for each gap that has a wanted channel.
func planFor(gaps []gap, w Want) (plan Plan) {
	wanted, pruned := SetOf(w.Channels), SetOf(w.Pruned)
	for _, g := range gaps {
		step := Step{Nsqd: g.nsqd, Topic: g.topic, IsGuess: g.isGuess, owed: g.owed, state: g.state}
		isDropped := topology.SetOf(g.dropped)
		for _, channel := range slices.Compact(slices.Sorted(slices.Values(g.missing))) {
			if name := (api.RegistryName{Topic: g.topic, Channel: channel}); wanted[name] {
				step.Channels = append(step.Channels, channel)
			} else if !pruned[name] && !isDropped[channel] {
				step.forBacklog = append(step.forBacklog, channel)
			}
		}
		if len(step.Channels) > 0 {
			plan.Steps = append(plan.Steps, step)
		}
	}
	slices.SortFunc(plan.Steps, func(a, b Step) int {
		return cmp.Or(compare(a.Nsqd, b.Nsqd), strings.Compare(a.Topic, b.Topic))
	})
	return plan
}

// SetOf returns the names of the given channels.
func SetOf(topics topology.Topics) map[api.RegistryName]bool {
	set := make(map[api.RegistryName]bool)
	for topic, channels := range topics {
		for _, channel := range channels {
			set[api.RegistryName{Topic: topic, Channel: channel}] = true
		}
	}
	return set
}

// Lacking returns the nsqds on which the plan creates each channel.
func (p Plan) Lacking() map[api.RegistryName][]Nsqd {
	lacking := make(map[api.RegistryName][]Nsqd)
	for _, step := range p.Steps {
		for _, channel := range step.Channels {
			name := api.RegistryName{Topic: step.Topic, Channel: channel}
			lacking[name] = append(lacking[name], step.Nsqd)
		}
	}
	return lacking
}
