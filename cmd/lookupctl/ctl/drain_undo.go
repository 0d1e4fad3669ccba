package ctl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
)

// undoDrain puts an nsqd back into service. Unless force is set, it first checks the nsqd's channels.
func (p *program) undoDrain(ctx context.Context, name string, force bool) error {
	p.client.StayAfterRejection()
	n, err := p.findToDrain(ctx, name, false, true)
	if err != nil {
		return err
	}
	if !force && !n.IsInService {
		if err := p.checkChannels(ctx, n); err != nil {
			return err
		}
	}
	query := client.Params("node", n.Param, "undo", "true")
	if err := p.client.Do(ctx, http.MethodPost, client.DrainPath, query, nil); err != nil {
		return err
	}
	return p.showDrain(n.Node, n.DisplayName(), false, true)
}

// checkChannels returns an error unless a drained nsqd is seen to have the registered channels of its topics.
// It may lack those that were added while it was stopped.
func (p *program) checkChannels(ctx context.Context, n *nsqds.Target) error {
	missing, err := p.fleet.MissingOn(ctx, n.Nsqd)
	if err := cmp.Or(n.Unseen, err, requireWhole(p.client)); err != nil {
		return fmt.Errorf("%s stays drained, because its channels cannot be checked (--force skips that): %w",
			n.DisplayName(), err)
	}
	if len(missing) == 0 {
		return nil
	}
	// The lists are complete, because the channels for other hosts could hide the one that matters.
	for _, topic := range slices.Sorted(maps.Keys(missing)) {
		for _, channels := range output.JoinInParts(missing[topic]) {
			p.out.Note("%s lacks these channels of topic %s: %s", n.DisplayName(), topic, channels)
		}
	}
	return fmt.Errorf("%s stays drained, because those channels would miss its messages; create them with '%s', "+
		"or pass --force if they are meant for other hosts or were deleted",
		n.DisplayName(), p.pastable("lookupctl channel create TOPIC CHANNEL"))
}
