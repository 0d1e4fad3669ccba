package queues

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/internal/reach"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

const (
	// maxUnregistered bounds the channels of a topic that are shown although the registry lacks them.
	maxUnregistered = 10_000
	// maxCount bounds each count of an nsqd, so that no total overflows.
	maxCount  = 1 << 40
	maxReason = 400
)

// view is what one client sees of a round. It totals one topic at a time, because all of them together can be as
// large as the registry.
type view struct {
	*round
	topics []string
	// isNamed is set if the client has named the topics, and seesAll if it has neither done so nor is limited to some.
	isNamed, seesAll bool
	// nodes holds the client's name for each of round.nsqds.
	nodes []string
}

func newView(r *round, named []string, visible func(string) bool, nameOf func(fsm.ProducerInfo) string) *view {
	v := &view{round: r, topics: slices.Clone(named), isNamed: len(named) > 0}
	v.seesAll = !v.isNamed && visible == nil
	if !v.isNamed {
		v.topics = slices.AppendSeq(r.state.TopicNames(), maps.Keys(r.holders))
	}
	slices.Sort(v.topics)
	v.topics = slices.DeleteFunc(slices.Compact(v.topics), func(t string) bool { return visible != nil && !visible(t) })
	for _, n := range r.nsqds {
		v.nodes = append(v.nodes, diag.Printable(nameOf(n.session.Nsqd)))
	}
	return v
}

func (v *view) unanswered() []api.UnansweredNsqd {
	all := []api.UnansweredNsqd{}
	for i, n := range v.nsqds {
		mayHave := func(topic string) bool { return v.mayHave(n, topic) }
		if n.err != nil && (v.seesAll || slices.ContainsFunc(v.topics, mayHave)) {
			cause, reason := explain(n.err)
			all = append(all, api.UnansweredNsqd{Node: v.nodes[i], Cause: cause, Reason: reason})
		}
	}
	return all
}

func explain(err error) (api.Silence, string) {
	reason := diag.Printable(diag.Truncate(api.OneLine(err), maxReason))
	switch {
	case errors.Is(err, errOffline):
		return api.NsqdOffline, reason
	case errors.Is(err, errTimedOut):
		return api.NsqdTimedOut, reason
	case errors.Is(err, reach.ErrElsewhere), errors.Is(err, reach.ErrOtherNsqd):
		return api.NsqdNotCalled, reason + "; " + reach.Advice(err)
	case errors.Is(err, nsqdapi.ErrTooLarge), errors.Is(err, errInvalidName), errors.Is(err, errNoRoom):
		return api.NsqdFailed, reason
	}
	return api.NsqdFailed, reason + "; " + reach.Advice(err)
}

func (v *view) totals(yield func(api.TopicQueues) bool) {
	silent := slices.DeleteFunc(slices.Clone(v.nsqds), func(n *nsqd) bool { return n.err == nil })
	for _, name := range v.topics {
		t := v.topic(name)
		for _, n := range silent {
			if v.mayHave(n, name) {
				t.Unanswered++
			}
		}
		if exists, _, _ := v.state.Size(name, ""); (exists || t.Nsqds+t.Unanswered > 0) && !yield(t) {
			return
		}
	}
}

// channelHolder is a channel on the nsqd at an index of its topic's holders.
type channelHolder struct {
	*nsqdapi.ChannelStats
	holder int
}

func (v *view) topic(name string) api.TopicQueues {
	holders, registered := v.holders[name], v.state.ChannelNames(name)
	t := api.TopicQueues{Topic: name, Nsqds: len(holders), Channels: []api.ChannelQueues{}}
	channels := make(map[string][]channelHolder)
	for _, channel := range registered {
		channels[channel] = nil
	}
	paused, bare := api.Obstacle{Cause: api.TopicPaused}, api.Obstacle{Cause: api.NoChannel}
	for i, h := range holders {
		row := api.NsqdBacklog{Node: v.nodes[h.nsqd], Backlog: backlogOf(h.Queue, h.Paused)}
		addBacklog(&t.Backlog, row.Backlog)
		noteIf(h.Paused, &paused, row.Node, row.Depth)
		noteIf(len(h.Channels) == 0, &bare, row.Node, row.Depth)
		if v.isNamed {
			t.ByNsqd = append(t.ByNsqd, row)
		}
		for j := range h.Channels {
			c := &h.Channels[j]
			if on, isKnown := channels[c.Name]; isKnown || len(channels) < len(registered)+maxUnregistered {
				channels[c.Name] = append(on, channelHolder{c, i})
			}
		}
	}
	t.Obstacles = described(t.Nsqds, paused, bare)
	byNsqd := v.isNamed && len(holders)*len(channels) <= api.MaxRowsByNsqd
	for _, channel := range slices.Sorted(maps.Keys(channels)) {
		_, isRegistered := slices.BinarySearch(registered, channel)
		t.Channels = append(t.Channels, v.channel(channel, holders, channels[channel], isRegistered, byNsqd))
	}
	return t
}

func (v *view) channel(name string, holders []holder, on []channelHolder, isRegistered, byNsqd bool) api.ChannelQueues {
	c := api.ChannelQueues{Channel: name}
	paused, unread := api.Obstacle{Cause: api.ChannelPaused}, api.Obstacle{Cause: api.PartlyConsumed}
	missing := api.Obstacle{Cause: api.ChannelMissing}
	for i, h := range holders {
		row := api.NsqdDelivery{Node: v.nodes[h.nsqd], Missing: true}
		for ; len(on) > 0 && on[0].holder == i; on = on[1:] { // Only a faulty nsqd lists a channel twice.
			row.Missing = false
			row.Delivery = api.Delivery{
				Backlog:   backlogOf(on[0].Queue, on[0].Paused),
				InFlight:  bounded(on[0].InFlight),
				Deferred:  bounded(on[0].Deferred),
				Consumers: bounded(int64(on[0].Clients)),
			}
		}
		if byNsqd {
			c.ByNsqd = append(c.ByNsqd, row)
		}
		if row.Missing {
			noteIf(isRegistered, &missing, row.Node, 0) // A channel that the registry has deleted belongs nowhere.
			continue
		}
		c.Nsqds++
		addBacklog(&c.Backlog, row.Backlog)
		c.InFlight += row.InFlight
		c.Deferred += row.Deferred
		c.Consumers += row.Consumers
		noteIf(row.Paused, &paused, row.Node, row.Depth)
		noteIf(row.Consumers == 0, &unread, row.Node, row.Depth)
	}
	if c.Consumers == 0 {
		unread.Cause = api.NoConsumer
	}
	c.Obstacles = described(len(holders), paused, unread, missing)
	return c
}

func bounded(count int64) int64 { return min(max(count, 0), maxCount) }

func backlogOf(q nsqdapi.Queue, paused bool) api.Backlog {
	return api.Backlog{Depth: bounded(q.Messages()), Uncounted: q.HasUncounted(), Paused: paused}
}

func addBacklog(total *api.Backlog, b api.Backlog) {
	total.Depth += b.Depth
	total.Uncounted = total.Uncounted || b.Uncounted
	total.Paused = total.Paused || b.Paused
}

// noteIf adds an nsqd to an obstacle if that applies there.
func noteIf(applies bool, o *api.Obstacle, node string, depth int64) {
	if !applies {
		return
	}
	o.Nsqds++
	o.Depth += depth
	if len(o.Nodes) < api.MaxObstacleNodes {
		o.Nodes = append(o.Nodes, node)
	}
}

var phrases = map[api.ObstacleCause]string{
	api.TopicPaused:    "paused",
	api.NoChannel:      "no channel",
	api.ChannelPaused:  "paused",
	api.NoConsumer:     "no consumer",
	api.PartlyConsumed: "no consumer",
	api.ChannelMissing: "missing",
}

// described returns those obstacles that apply to any of a topic's nsqds, with their summaries.
func described(nsqds int, obstacles ...api.Obstacle) []api.Obstacle {
	obstacles = slices.DeleteFunc(obstacles, func(o api.Obstacle) bool { return o.Nsqds == 0 })
	for i := range obstacles {
		o := &obstacles[i]
		nodes := strings.Join(o.Nodes, ", ")
		if o.Nsqds > len(o.Nodes) {
			nodes += ", …"
		}
		switch o.Summary = phrases[o.Cause]; {
		case o.Cause == api.NoConsumer:
		case nsqds == 1:
			o.Summary += " on " + nodes
		case o.Nsqds == nsqds:
			o.Summary += fmt.Sprintf(" on %d nsqds (%s)", nsqds, nodes)
		default:
			o.Summary += fmt.Sprintf(" on %d of %d nsqds (%s)", o.Nsqds, nsqds, nodes)
		}
	}
	return obstacles
}
