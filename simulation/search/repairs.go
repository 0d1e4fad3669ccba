package search

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// The repair of missing channels.
var (
	checkOwed        = newCheck("owed channels are created")
	checkDeclared    = newCheck("declared channels are on every nsqd")
	checkBacklog     = newCheck("repairs share the backlog")
	checkPausesEnd   = newCheck("no topic stays paused")
	checkPausesLast  = newCheck("an operator's pause lasts")
	checkStayDeleted = newCheck("repairs bring no deleted channel back")
	checkNoSpread    = newCheck("repairs spread no channel")
)

const (
	// repairWithin covers the two PINGs with which an nsqd reconnects, a takeover, and a retry.
	repairWithin = time.Minute
	// backlog is the number of messages that wait for a repair.
	backlog = 10
	// declarationsWithin is how far apart the first channels of a topic may be declared, and still share its backlog.
	declarationsWithin = 5 * time.Second
)

// owedChannels are those that the nsqd of a repairCase must get.
var owedChannels = []string{"audit", "billing"}

const (
	// firstChannel is created by a consumer of the case's nsqd, and localChannel by one of another nsqd.
	firstChannel   = "first"
	localChannel   = "local"
	deletedChannel = "retired"
)

// repairCase is a topic that only one step uses, so that the ground truth says exactly what a replica may do to it.
type repairCase struct {
	topic string
	nsqd  *nsqd
	began time.Time
	// clusterID is that of the group when the case began.
	clusterID string
	// wasHealthy is set if the cluster worked and was up to date at that time.
	wasHealthy bool
	// hasBacklog is set if messages were published before the topic had a channel, and owedChannels must share them.
	hasBacklog bool
	// isDeleted is set once every replica has applied the deletion of deletedChannel.
	isDeleted        bool
	pausedByOperator bool
	// lostName is set once the nsqd has deleted the topic or one of its channels, except deletedChannel.
	lostName bool
	// changes counts the requests that would change the topic. interrupt runs at the one with the number at, before
	// or after the nsqd has handled it.
	changes, at int
	isAfter     bool
	interrupt   func(author *node)
}

// name returns a channel of the case's topic, or the topic if channel is "".
func (c *repairCase) name(channel string) entry { return entry{Topic: c.topic, Channel: channel} }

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
		c := d.repairCases[name.Topic]
		isInterrupted := false
		if c != nil && r.Method == http.MethodPost && g.senderOf(r.RemoteAddr) != nil {
			c.changes++
			isInterrupted = c.changes == c.at
		}
		if d.process == process && d.isLive() && (!isInterrupted || c.isAfter) {
			serve()
			if name.Channel != "" && d.has(entry{Topic: name.Topic}) && !d.has(name) {
				g.Logf("a replica gives %s the channel %s", d.name(), name)
				c.checkCreation(name.Channel)
				d.checkNotDropped(name)
				d.create(name)
			}
		}
		if isInterrupted {
			c.interrupt(g.senderOf(r.RemoteAddr))
		}
	})
}

func (g *group) senderOf(remoteAddress string) *node {
	for _, n := range g.nodes {
		if strings.HasPrefix(remoteAddress, n.Machine.Addr().String()+":") {
			return n
		}
	}
	return nil
}

// checkCreation checks a channel that a replica has created. c is nil for a topic of the general workload.
func (c *repairCase) checkCreation(channel string) {
	if c == nil || c.isVoid() {
		return
	}
	g := c.nsqd.group
	g.verify(checkStayDeleted, channel != deletedChannel || !c.isDeleted, "%s/%s is back", c.topic, channel)
	g.verify(checkNoSpread, channel != localChannel, "%s/%s has spread", c.topic, channel)
}

// hasLostRegistry reports whether a restore or a recovery may have replaced what the cluster knew of the case.
func (c *repairCase) hasLostRegistry() bool {
	g := c.nsqd.group
	return g.id != c.clusterID || g.comparedSince.After(c.began)
}

// isVoid reports whether something else than the case's step has changed its topic.
func (c *repairCase) isVoid() bool {
	isOfTopic := func(e entry) bool { return e.Topic == c.topic }
	return c.lostName || c.hasLostRegistry() || slices.ContainsFunc(sortedEntries(c.nsqd.group.orders), isOfTopic)
}

// isDeletionApplied returns nil if every replica's history has the deletion of deletedChannel.
func (c *repairCase) isDeletionApplied() error {
	g := c.nsqd.group
	g.observe()
	for _, n := range g.nodes {
		registry := n.inspection.Registry
		if registry == nil || !slices.ContainsFunc(registry.History(history.Filter{Topic: c.topic}),
			func(r history.Record) bool { return r.Kind == history.Unregistered && r.Channel == deletedChannel }) {
			return fmt.Errorf("%s has not applied the deletion", n)
		}
	}
	return nil
}

// isRepaired returns nil if the nsqd has the owed channels, and no replica has left the topic paused.
func (c *repairCase) isRepaired() error {
	d := c.nsqd
	for _, channel := range owedChannels {
		if !d.has(entry{Topic: c.topic, Channel: channel}) {
			return fmt.Errorf("%s lacks %s/%s", d.name(), c.topic, channel)
		}
	}
	if !c.pausedByOperator && d.stored.Messages(c.topic).Paused && !d.mayKeepPause(c.topic) {
		return fmt.Errorf("%s is paused on %s", c.topic, d.name())
	}
	return nil
}

// mayKeepPause reports whether the nsqd has returned under a new name with a paused topic, and nothing shows that a
// repair has paused it. The evidence is a missing channel, which another fault can make a replica create in vain.
func (d *nsqd) mayKeepPause(topic string) bool {
	lackedChannel, wasPaused := d.pausedAtRename[topic]
	c := d.repairCases[topic]
	if !wasPaused || c == nil {
		return wasPaused
	}
	isInterrupted := d.started.After(d.renamedAt) || !d.group.undisturbed(d.renamedAt, d.renamingFault)
	return !lackedChannel || (isInterrupted && !c.lacksChannel())
}

func (c *repairCase) lacksChannel() bool {
	return slices.ContainsFunc(owedChannels, func(channel string) bool { return !c.nsqd.has(c.name(channel)) })
}

// checkRepairs checks a group that has healed. Whatever has happened to it, every declaration must be met, no repair
// may be half done, and a backlog that no replica has repaired must be reported.
func (g *group) checkRepairs() error {
	if err := g.await(repairWithin, g.declarationsAreMet); err != nil {
		g.must(checkDeclared, err)
	}
	g.must(checkPausesEnd, g.await(repairWithin, g.nothingIsPaused))
	var cases []*repairCase
	for _, d := range g.runningNsqds() {
		cases = slices.AppendSeq(cases, maps.Values(d.repairCases))
	}
	for _, c := range cases {
		if !c.hasBacklog || c.isVoid() {
			continue
		}
		topic, m := c.topic, c.nsqd.process.Messages(c.topic)
		if c.pausedByOperator {
			g.verify(checkPausesLast, m.Paused, "a replica has unpaused %s on %s", topic, c.nsqd.name())
			continue
		}
		if m.Paused { // nothingIsPaused has accepted it.
			g.must(checkPausesEnd, g.await(greenWithin, func() error {
				if c.nsqd.process.Messages(topic).Paused && !g.reports(diag.TopicPaused) {
					return fmt.Errorf("%s is paused on %s, and no finding says so", topic, c.nsqd.name())
				}
				return nil
			}))
		}
		lostSome := slices.ContainsFunc(owedChannels, func(name string) bool { return m.Received[name] != backlog })
		g.verify(checkBacklog, m.Waiting == backlog || !lostSome, "%s on %s has %+v", topic, c.nsqd.name(), m)
		g.must(checkOwed, g.await(repairWithin, func() error {
			if err := c.isRepaired(); err != nil && !g.reports(diag.TopicWaiting) {
				return fmt.Errorf("%w, and no finding says so", err)
			}
			return nil
		}))
	}
	return nil
}

// nothingIsPaused returns nil if the running nsqds have no pause of a replica, and no record of one.
func (g *group) nothingIsPaused() error {
	g.observe()
	for _, d := range g.runningNsqds() {
		for name := range d.names {
			c := d.repairCases[name.Topic]
			// A recovery can lose the record of a pause.
			isExcused := d.mayKeepPause(name.Topic) || (c == nil && !g.comparedSince.IsZero()) ||
				(c != nil && (c.pausedByOperator || c.hasLostRegistry()))
			if name.Channel == "" && !isExcused && d.process.Messages(name.Topic).Paused {
				return fmt.Errorf("%s is paused on %s", name, d.name())
			}
		}
		for _, p := range g.nodes[0].inspection.Registry.Pauses() {
			if p.Nsqd.Address == d.name() {
				return fmt.Errorf("the registry still has %+v", p)
			}
		}
	}
	return nil
}

func (g *group) reports(kind string) bool {
	status, _ := g.nodes[0].status()
	return slices.ContainsFunc(status.Findings, func(f api.Finding) bool { return f.Kind == kind })
}

// hasTopicWithoutChannels reports whether a running nsqd has a topic without any channel.
func (g *group) hasTopicWithoutChannels(topic string) bool {
	return slices.ContainsFunc(g.runningNsqds(), func(d *nsqd) bool {
		return d.has(entry{Topic: topic}) && !d.hasChannelOf(topic)
	})
}
