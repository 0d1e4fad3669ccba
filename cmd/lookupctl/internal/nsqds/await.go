package nsqds

import (
	"context"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

// IsLeftToReplicas reports whether the step has failed, and the replicas will try to create all that remains of it.
func (o Outcome) IsLeftToReplicas() bool {
	return o.HasFailed() && len(o.Remaining) > 0 && len(topology.Without(o.Remaining, o.owed)) == 0
}

// AwaitReplicas waits until the registry shows the channels of the steps that are left to the replicas, for one request
// timeout at most. It sets the result of each step that they complete to DoneByReplicas, and returns all that
// it has waited for.
func (f *Fleet) AwaitReplicas(ctx context.Context, outcomes []Outcome) (all []*Outcome) {
	for i, o := range outcomes {
		if o.IsLeftToReplicas() {
			all = append(all, &outcomes[i])
		}
	}
	if len(all) == 0 {
		return nil
	}
	awaited := slices.Clone(all)
	defer f.Out.Progress(func() string { return "waiting for the replicas to create the channels" })()
	ctx, cancel := f.Lookupd.WithTimeout(ctx)
	defer cancel()
	for {
		if awaited = f.stillAwaited(ctx, awaited); len(awaited) == 0 || !await.Sleep(ctx, f.PollEvery) {
			return all
		}
	}
}

// stillAwaited reads the registry once, and returns the steps that the replicas may yet complete.
func (f *Fleet) stillAwaited(ctx context.Context, awaited []*Outcome) []*Outcome {
	wanted := topology.Topics{}
	for _, o := range awaited {
		wanted[o.Topic] = append(wanted[o.Topic], topology.Without(o.Remaining, wanted[o.Topic])...)
	}
	// An nsqd that has left lacks nothing either. It counts only if it is listed before and after the gaps are read.
	before, errBefore := f.List(ctx, client.Linearizable)
	gaps, _, errGaps := missingChannelsRoute{f}.gaps(ctx, Want{Channels: wanted})
	after, errAfter := f.List(ctx, client.Linearizable)
	if errBefore != nil || errGaps != nil || errAfter != nil {
		return awaited
	}
	gapAt := make(map[topicOn]gap)
	for _, g := range gaps {
		gapAt[topicOn{g.topic, keyOf(g.nsqd.Producer)}] = g
	}
	hadTopic, hasTopic := holdersOf(before, nil), holdersOf(after, nil)
	return slices.DeleteFunc(awaited, func(o *Outcome) (isSettled bool) {
		nsqd := keyOf(o.Nsqd.Producer)
		g := gapAt[topicOn{o.Topic, nsqd}]
		if lacking := common(o.Remaining, g.missing); len(lacking) > 0 {
			return len(topology.Without(lacking, g.owed)) > 0 // A deletion has ended the debt.
		}
		_, wasListed := hadTopic[o.Topic][nsqd]
		_, isListed := hasTopic[o.Topic][nsqd]
		if wasListed && isListed {
			o.Result, o.Created, o.Remaining = DoneByReplicas, slices.Concat(o.Created, o.Remaining), nil
		}
		return wasListed || !isListed
	})
}

// common returns the names that are in both lists.
func common(a, b []string) []string { return topology.Without(a, topology.Without(a, b)) }
