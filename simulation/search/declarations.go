package search

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// This file derives which channels are owed and which are dropped from what the clients and nsqds have done, without
// asking a registry. It covers every topic. Where a fault leaves the outcome of a request open, nothing follows.

// declaration is a request that has certainly declared a channel.
type declaration struct {
	began     time.Time
	clusterID string
}

// drop is the deletion of a durable channel on an nsqd.
type drop struct {
	at time.Time
	// withTopic is set if the nsqd has deleted the topic too. That leaves a drop only if an UNREGISTER is lost.
	withTopic bool
	// heardAt is when every replica was known to have applied the deletion, or never.
	heardAt   time.Time
	clusterID string
}

// createWith creates a channel at a node, and reports whether a member has acknowledged that. header says what the
// client means by it, and is "" for a plain request.
func (g *group) createWith(header string, at *node, name entry) bool {
	request, err := http.NewRequestWithContext(g.ctx, http.MethodPost,
		fmt.Sprintf("http://%s/channel/create?%s", at.HTTPAddress(), query(name)), nil)
	g.Must(err)
	if header != "" {
		request.Header.Set(header, "true")
	}
	return g.trackCreation(header, name, func() bool {
		var response simulation.Response
		g.block(func() { response, err = simulation.Send(g.Operator.NewProcess(), request) })
		g.Logf("create %s at %s with the header %q: %d %v", name, at, header, response.Code, err)
		at.observe()
		return err == nil && response.Code == http.StatusOK && at.isMember() && !at.retired
	})
}

// trackCreation calls send, which creates a channel and reports whether that was acknowledged. It records what that
// has declared, and returns the result of send.
func (g *group) trackCreation(header string, name entry, send func() bool) bool {
	d := declaration{began: time.Now(), clusterID: g.id}
	isNew, before := g.lastCreated[name].IsZero(), g.redeclaredAt[name]
	g.noteCreation(name, false)
	if header == api.DeclareHeader {
		g.redeclaredAt[name] = never
	}
	if !send() {
		return false
	}
	isNew = isNew && !slices.ContainsFunc(g.nsqds, func(d *nsqd) bool { return !d.lastCreated[name].IsZero() })
	if header == api.DeclareHeader {
		g.redeclaredAt[name] = latest(before, time.Now())
	}
	if header == api.DeclareHeader || (header == "" && isNew) {
		g.declarations[name] = d
	}
	return true
}

// noteDrops records that the nsqd is about to delete a channel, or a topic and its channels.
func (d *nsqd) noteDrops(name entry) {
	covers := func(e entry) bool { return isDurableChannel(e) && (e == name || (entry{Topic: e.Topic}) == name) }
	for _, e := range slices.Concat(sortedEntries(d.names), sortedEntries(d.drops)) {
		if covers(e) {
			d.drops[e] = &drop{at: time.Now(), withTopic: name.Channel == "", heardAt: never, clusterID: d.group.id}
		}
	}
}

// noteHeard records that every replica has applied the deletion of a name that the nsqd made at the given time.
func (d *nsqd) noteHeard(name entry, deleted time.Time) {
	if drop := d.drops[name]; drop != nil && drop.at.Equal(deleted) && !drop.withTopic {
		drop.heardAt = time.Now()
	}
	maps.DeleteFunc(d.drops, func(e entry, drop *drop) bool {
		return (entry{Topic: e.Topic}) == name && drop.at.Equal(deleted)
	})
}

// mayHaveForgotten reports whether a deletion, a restore or a recovery may have removed what a cluster learned about
// a channel at the given time.
func (g *group) mayHaveForgotten(name entry, clusterID string, at time.Time) bool {
	// An order may reach the other cluster at a reused address, and one without a response may take effect late.
	mayFollow := func(o *order) bool {
		return o != nil && (!o.ended.Before(at) || len(o.acknowledgedBy) < len(o.sentAt))
	}
	return isEphemeral(name) || g.id != clusterID || !g.comparedSince.Before(at) ||
		slices.ContainsFunc(g.groups, func(g *group) bool {
			return mayFollow(g.orders[name]) || mayFollow(g.orders[entry{Topic: name.Topic}])
		})
}

// isInForce reports whether a channel is certainly declared, and no drop suspends that, in a group that has healed.
func (g *group) isInForce(name entry) bool {
	declared, isDeclared := g.declarations[name]
	maySuspend := func(d *nsqd) bool {
		drop := d.drops[name]
		return drop != nil && !drop.heardAt.Before(declared.began) && (d.process == nil || !d.has(name))
	}
	return isDeclared && !g.mayHaveForgotten(name, declared.clusterID, declared.began) &&
		!slices.ContainsFunc(g.nsqds, maySuspend)
}

// mayBeBlocked reports whether the nsqd has a topic without a channel, whose backlog some channel that is not owed
// may claim.
func (d *nsqd) mayBeBlocked(topic string) bool {
	isNotOwed := func(name entry) bool { return !d.group.isInForce(name) }
	return !d.hasChannelOf(topic) && slices.ContainsFunc(sortedEntries(d.group.durableChannelsEver(topic)), isNotOwed)
}

func (d *nsqd) hasChannelOf(topic string) bool {
	isChannel := func(e entry) bool { return e.Topic == topic && e.Channel != "" }
	return slices.ContainsFunc(sortedEntries(d.names), isChannel)
}

// declarationsAreMet returns nil if each channel whose declaration is in force is on every running nsqd of its topic.
func (g *group) declarationsAreMet() error {
	for _, name := range sortedEntries(g.declarations) {
		for _, d := range g.runningNsqds() {
			if !d.has(entry{Topic: name.Topic}) || !g.isInForce(name) || d.mayBeBlocked(name.Topic) {
				continue
			}
			if g.tally.add(checkDeclared, 1); !d.has(name) {
				return fmt.Errorf("%s lacks %s, which was declared at %s",
					d.name(), name, g.clock(g.declarations[name].began))
			}
		}
	}
	return nil
}

// checkNotDropped checks a channel that a replica is creating on the nsqd.
func (d *nsqd) checkNotDropped(name entry) {
	g, drop := d.group, d.drops[name]
	// The registry forgets the drop when the nsqd registers the channel again.
	if drop == nil || drop.heardAt.Equal(never) || d.lastCreated[name].After(drop.at) ||
		g.mayHaveForgotten(name, drop.clusterID, drop.at) {
		return
	}
	g.verify(checkStayDeleted, !g.redeclaredAt[name].Before(drop.at),
		"a replica gives %s the channel %s, which it deleted at %s", d.name(), name, g.clock(drop.at))
}
