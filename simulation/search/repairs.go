package search

import (
	"net/http"
	"slices"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// serveReplicas keeps the ground truth current when a replica changes the nsqd. It also gives a new process the
// pauses and messages of the last one.
func (d *nsqd) serveReplicas(process *simulation.Nsqd) {
	g := d.group
	if d.stored != nil {
		process.LoadMessages(d.stored)
	}
	d.stored = process
	process.Intercept(func(r *http.Request, serve func()) {
		g.turn.Lock()
		defer g.turn.Unlock()
		name := entry{Topic: r.URL.Query().Get("topic"), Channel: r.URL.Query().Get("channel")}
		if d.process == process && d.isLive() {
			serve()
			if name.Channel != "" && d.has(entry{Topic: name.Topic}) && !d.has(name) {
				g.Logf("a replica gives %s the channel %s", d.name(), name)
				d.create(name)
			}
		}
	})
}

// hasTopicWithoutChannels reports whether a running nsqd has a topic without any channel.
func (g *group) hasTopicWithoutChannels(topic string) bool {
	return slices.ContainsFunc(g.runningNsqds(), func(d *nsqd) bool {
		return d.has(entry{Topic: topic}) &&
			!slices.ContainsFunc(sortedEntries(d.names), func(e entry) bool { return e.Topic == topic && e.Channel != "" })
	})
}
