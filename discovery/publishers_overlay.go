package discovery

import (
	"context"
	"slices"
	"sync"
)

// askOverlays asks all replicas for their lists, however stale, and returns the union of the overlay
// responses. found is false if there was no such response.
func (p *Publishers) askOverlays(ctx context.Context, replicas []endpoint) (union []nsqd, found bool) {
	lists := make([]nsqdList, len(replicas))
	var all sync.WaitGroup
	for i := range replicas {
		all.Go(func() {
			p.source.choosePort(ctx, &replicas[i])
			// Run logs the errors of the replicas that it depends on.
			lists[i], _ = p.fetch(ctx, replicas[i].base+"/publishers", "", "publishers", requestTimeout)
		})
	}
	all.Wait()
	position := make(map[string]int)
	for _, list := range lists {
		if !isOverlay(list.header) {
			continue
		}
		found = true
		for _, n := range list.nsqds {
			if i, seen := position[n.address()]; seen {
				union[i].HasTopic = union[i].HasTopic || n.HasTopic
				continue
			}
			position[n.address()] = len(union)
			union = append(union, n)
		}
	}
	return union, found
}

// trackUncommitted updates the nsqds that only overlay responses list, at each PollInterval until
// ctx is canceled.
func (p *Publishers) trackUncommitted(ctx context.Context) {
	replicas := slices.Clone(p.source.d.endpoints)
	select {
	case <-p.known:
	case <-ctx.Done():
	}
	for ; ctx.Err() == nil; sleep(ctx, jitter(p.source.d.cfg.PollInterval)) {
		found := p.findUncommitted(ctx, replicas)
		p.mu.Lock()
		p.recordArrivals(found, startupTime)
		p.uncommitted = nil
		for _, n := range found {
			// The followed replica may have listed it meanwhile.
			if !slices.Contains(p.withTopic, n.address()) && !slices.Contains(p.others, n.address()) {
				p.uncommitted = append(p.uncommitted, n.address())
			}
		}
		p.mu.Unlock()
	}
}

// findUncommitted returns the nsqds in overlay responses that the followed replica does not
// know. If that replica knows an nsqd and does not offer it, the nsqd was drained or tombstoned, which
// a replica without a quorum may have missed.
func (p *Publishers) findUncommitted(ctx context.Context, replicas []endpoint) []nsqd {
	p.mu.Lock()
	followed := p.followed
	p.mu.Unlock()
	if followed == "" {
		return nil
	}
	listed, _ := p.askOverlays(ctx, replicas)
	if len(listed) == 0 {
		return nil
	}
	nodes, err := p.fetch(ctx, followed+"/nodes", withinPublishersStale, "producers", requestTimeout)
	if err != nil {
		return nil
	}
	registered := make(map[string]bool)
	for _, n := range nodes.nsqds {
		registered[n.address()] = true
	}
	return slices.DeleteFunc(listed, func(n nsqd) bool { return registered[n.address()] })
}
