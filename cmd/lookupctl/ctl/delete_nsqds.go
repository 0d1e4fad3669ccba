package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

// deleteFromNsqds makes a plan, prints it, and carries it out: first in the registry, so that neither a repair nor a
// new topic creates a channel again, and then on the nsqds.
func (p *program) deleteFromNsqds(ctx context.Context, d deletion) error {
	plan, err := p.fleet.PlanDeletion(ctx, d.topic, d.channels)
	if err := cmp.Or(err, p.hiddenBy(ctx, d.topic)); err != nil {
		return fmt.Errorf("cannot list the nsqds, so nothing was changed: %w", err)
	}
	registered, err := p.registeredNames(ctx, d)
	if err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	isListed := func(s nsqds.Site) bool { return s.IsListed }
	if err := requireWhole(p.client); err != nil && len(registered) == 0 && !slices.ContainsFunc(plan.Sites, isListed) {
		return fmt.Errorf("cannot tell which nsqds still have it, so nothing was changed: %w", err)
	}
	p.printPlan(d, plan)
	mistyped := p.checkAbsent(ctx, d, plan, registered)
	if obstacles := obstaclesTo(plan); obstacles != nil && !d.force {
		return fmt.Errorf("nothing was changed: %s; --force deletes anyway", strings.Join(obstacles, "; "))
	}
	if d.dryRun {
		if offline := p.mayBeOffline(ctx); offline != "" {
			p.out.Warn(offline)
		}
		return cmp.Or(p.showDeleted(d, plan.Sites, registered), mistyped)
	}
	// A name that the registry lacks is sent too, so that only a client that may delete it reaches the nsqds.
	for _, name := range d.names() {
		if err := p.postDeletion(ctx, name); err != nil && !client.HasCode(err, "CHANNEL_NOT_FOUND") {
			return fmt.Errorf("no nsqd was changed, because the registry has not deleted %s: %w", name, err)
		}
	}
	p.committed = true
	deleted := p.fleet.Delete(ctx, plan, d.force)
	shown := p.showDeleted(d, deleted, registered)
	unfinished := p.checkDeleted(ctx, d, p.fleet.Leftovers(ctx, plan, deleted))
	if ctx.Err() != nil {
		p.out.Warn("the registry is changed, but nsqds may still have it; run the command again")
	}
	return cmp.Or(ctx.Err(), unfinished, shown, mistyped)
}

// registeredNames returns those of the names that the registry has.
func (p *program) registeredNames(ctx context.Context, d deletion) ([]api.RegistryName, error) {
	var existing []string
	var err error
	if len(d.channels) == 0 {
		existing, err = p.client.Topics(ctx, client.Linearizable)
	} else {
		existing, err = p.client.Channels(ctx, d.topic, client.Linearizable)
	}
	return slices.DeleteFunc(d.names(), func(name api.RegistryName) bool {
		return !slices.Contains(existing, cmp.Or(name.Channel, name.Topic))
	}), err
}

// printPlan goes to standard error, which leaves the output to the result.
func (p *program) printPlan(d deletion, plan nsqds.Deletion) {
	var withoutChannel []nsqds.Nsqd
	hasConsumers := false
	for _, s := range plan.Sites {
		if s.LosesLastChannel {
			withoutChannel = append(withoutChannel, s.Nsqd)
		}
		for _, q := range s.Queues {
			hasConsumers = hasConsumers || q.Consumers > 0
			p.out.Note("%s on %s: %s, %s", q.RegistryName, s.Nsqd.DisplayName(), countMessages(q),
				findings.Count(q.Consumers, "consumer"))
		}
		if s.Err != nil {
			p.out.Warn(fmt.Sprintf("cannot ask %s: %v%s", s.Nsqd.DisplayName(), s.Err, nsqds.Advice(s.Err)))
		}
	}
	if withoutChannel != nil {
		p.out.Warn(fmt.Sprintf("this leaves topic %s without a channel on %s, where new messages then pile up; "+
			"stop its publishers, unless another consumer is coming", d.topic, listNsqds(withoutChannel)))
	}
	if hasConsumers && d.force {
		p.out.Warn("a consumer that keeps running creates its channel again when it reconnects")
	}
}

// checkAbsent warns of the names that neither the registry nor an nsqd has. It returns an error if one of them has not
// been deleted either, so that a typo fails while a repeated command succeeds.
func (p *program) checkAbsent(
	ctx context.Context, d deletion, plan nsqds.Deletion, registered []api.RegistryName,
) error {
	found := slices.Clone(registered)
	for _, s := range plan.Sites {
		for _, q := range s.Queues {
			found = append(found, q.RegistryName)
		}
	}
	absent := slices.DeleteFunc(d.names(), func(name api.RegistryName) bool { return slices.Contains(found, name) })
	if len(absent) == 0 {
		return nil
	}
	deletions, unknown := p.client.Deletions(ctx) // nsqlookupd has no history.
	var mistyped error
	for _, name := range absent {
		one := deletion{topic: name.Topic, channels: strings.Fields(name.Channel)}
		p.out.Warn(fmt.Sprint(cmp.Or(p.requireNames(ctx, one), absentf("%s does not exist", name))))
		wasDeleted := slices.ContainsFunc(deletions, func(r history.Record) bool {
			return r.Topic == name.Topic && (r.Channel == name.Channel || r.Channel == "")
		})
		if unknown == nil && !wasDeleted && mistyped == nil {
			mistyped = fmt.Errorf("%s was not found, and has not been deleted lately; check the name", name)
		}
	}
	return mistyped
}

func countMessages(q nsqds.Queue) string {
	if q.HasUncounted {
		return "at least " + findings.Count(int(q.Messages), "message")
	}
	return findings.Count(int(q.Messages), "message")
}

// obstaclesTo returns every reason to refuse a plan, so that nobody adds --force for one without seeing the others.
func obstaclesTo(plan nsqds.Deletion) (obstacles []string) {
	var shared, consumed, unasked []nsqds.Nsqd
	var others []string
	for _, s := range plan.Sites {
		if len(s.OtherLookupds) > 0 {
			shared, others = append(shared, s.Nsqd), append(others, s.OtherLookupds...)
		}
		if slices.ContainsFunc(s.Queues, func(q nsqds.Queue) bool { return q.Consumers > 0 }) {
			consumed = append(consumed, s.Nsqd)
		}
		if s.Err != nil && (s.IsListed || s.Queues != nil) {
			unasked = append(unasked, s.Nsqd)
		}
	}
	if slices.Sort(others); shared != nil {
		obstacles = append(obstacles, fmt.Sprintf("other lookupds (%s) also serve %s, so if this cluster is on trial, "+
			"use --skip-nsqds, which keeps the real messages",
			output.Abbreviate(slices.Compact(others), maxNsqdsListed), listNsqds(shared)))
	}
	if consumed != nil {
		obstacles = append(obstacles, "consumers are connected to "+listNsqds(consumed)+
			", and would create it again, so stop them first")
	}
	if unasked != nil {
		obstacles = append(obstacles, "the messages and consumers on "+listNsqds(unasked)+" are unknown")
	}
	return obstacles
}

// showDeleted prints what has gone of each name, or would go.
func (p *program) showDeleted(d deletion, sites []nsqds.Site, registered []api.RegistryName) error {
	for _, name := range d.names() {
		var total nsqds.Queue
		c := d.changed(name)
		c.Nsqds = []string{}
		for _, s := range sites {
			if i := slices.IndexFunc(s.Queues, func(q nsqds.Queue) bool { return q.RegistryName == name }); i >= 0 {
				total.Add(s.Queues[i])
				c.Nsqds = append(c.Nsqds, s.Nsqd.DisplayName())
			}
		}
		c.Messages = &total.Messages
		if err := p.out.Show(c, func(pg *output.Page) {
			from := findings.Count(len(c.Nsqds), "nsqd")
			if slices.Contains(registered, name) {
				from = "the registry and " + from
			} else if len(c.Nsqds) == 0 {
				return
			}
			pg.Line("%s %s from %s, with %s", c.Done, name, from, countMessages(total))
		}); err != nil {
			return err
		}
	}
	return nil
}

// checkDeleted returns an error unless the names are gone from the registry, and from every nsqd.
func (p *program) checkDeleted(ctx context.Context, d deletion, remaining []nsqds.Site) error {
	var left []string
	for _, s := range remaining {
		switch nsqd := s.Nsqd.DisplayName(); {
		case s.Err == nil:
			left = append(left, fmt.Sprintf("%s has just been created on %s, so stop the clients that use it",
				s.Queues[0].RegistryName, nsqd))
		case errors.Is(s.Err, nsqds.ErrSubscribed):
			left = append(left, fmt.Sprintf("%s keeps it, because %v", nsqd, s.Err))
		default:
			left = append(left, fmt.Sprintf("%s may still have it (%v%s)", nsqd, s.Err, nsqds.Advice(s.Err)))
		}
	}
	if len(left) > maxNsqdsListed {
		left = append(left[:maxNsqdsListed], findings.Count(len(left)-maxNsqdsListed, "more nsqd")+" may have it")
	}
	// An nsqd that has reconnected between the two steps has registered the name again.
	if again, err := p.registeredNames(ctx, d); err != nil {
		left = append(left, fmt.Sprintf("the registry could not be checked (%v)", err))
	} else if len(again) > 0 {
		left = append(left, fmt.Sprintf("the registry has %s again", again[0]))
	}
	if offline := p.mayBeOffline(ctx); offline != "" {
		left = append(left, offline)
	}
	if left == nil {
		return nil
	}
	return fmt.Errorf("the deletion is not finished: %s; then run the command again", strings.Join(left, "; "))
}

// mayBeOffline describes the nsqds that are not registered and may have the name, or returns "" if there are none.
func (p *program) mayBeOffline(ctx context.Context) string {
	justLeft, leftErr := p.fleet.JustLeft(ctx)
	reported, reportErr := p.client.Offline(ctx)
	if err := cmp.Or(reportErr, leftErr); p.client.Partial() != nil {
		p.out.Warn("this client may read only some topics, so it cannot tell whether an nsqd is offline")
	} else if err != nil && !client.IsUnavailableRoute(err) { // nsqlookupd does not know.
		return fmt.Sprintf("the offline nsqds could not be listed (%v)", err)
	}
	offline := justLeft
	for _, n := range reported {
		offline = append(offline, n.Producer)
	}
	connected, _ := p.client.Nsqds(ctx) // The finding outlasts an nsqd's return by a few seconds.
	accounted := p.client.DrainedAndGone(ctx)
	if len(accounted) > 0 { // They may be gone for good.
		p.out.Warn("these drained nsqds are stopped, so run the command again if one returns: " +
			output.Abbreviate(accounted, maxNsqdsListed))
	}
	for _, n := range connected {
		accounted = append(accounted, client.RegisteredProducer(n).DisplayName())
	}
	offline = topology.Without(offline, accounted)
	if slices.Sort(offline); len(offline) == 0 {
		return ""
	}
	return fmt.Sprintf("offline nsqds may have it (%s), so wait until they are back, or retire each that is gone "+
		"for good, as in `%s`", output.Abbreviate(slices.Compact(offline), maxNsqdsListed),
		p.pastable("lookupctl drain "+diag.Quote(offline[0])))
}
