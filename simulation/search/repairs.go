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
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// The repair of missing channels.
var (
	checkOwed        = newCheck("owed channels are created")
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
)

// owedChannels are declared for the topic of a repairCase. Its other channels must never be created by a replica.
var owedChannels = []string{"audit", "billing"}

const (
	deletedChannel = "retired"
	localChannel   = "local"
)

// repairCase is a topic that only one step uses, so that the ground truth says exactly what a replica may do to it.
type repairCase struct {
	topic string
	nsqd  *nsqd
	began time.Time
	// clusterID is that of the group when the case began.
	clusterID string
	// hasBacklog is set if messages were published before the topic had a channel.
	hasBacklog bool
	// isDeleted is set once every replica has applied the deletion of deletedChannel on the nsqd.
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

// beginCase claims a running nsqd, and returns nil if there is none.
func (t *task) beginCase() *repairCase {
	d := t.claimNsqd()
	if d == nil {
		return nil
	}
	if d.repairCases == nil {
		d.repairCases = make(map[string]*repairCase)
	}
	c := &repairCase{topic: fmt.Sprint(d.name(), "-", len(d.repairCases)), nsqd: d, began: time.Now(), clusterID: t.id}
	d.repairCases[c.topic] = c
	d.ping()
	t.sleep(time.Second)
	return c
}

// declare creates channels in the registry, and reports whether all were acknowledged.
func (t *task) declare(c *repairCase, channels ...string) bool {
	return !slices.ContainsFunc(channels, func(channel string) bool {
		return !t.createWith("", t.anyNode(), entry{Topic: c.topic, Channel: channel})
	})
}

// failFetch makes an nsqd create a declared topic without its channels. The variant says what interrupts the repair.
func (t *task) failFetch() {
	c := t.beginCase()
	if c == nil {
		return
	}
	d := c.nsqd
	defer func() { d.claimed = false }()
	wasHealthy := t.converged() == nil && t.nsqdsListed() == nil
	if !t.declare(c, owedChannels...) {
		return
	}
	authors := make(chan *node, 1)
	if t.Variant != "undisturbed" && t.Variant != "paused by an operator" {
		// A repair sends four requests: a pause, two creations and an unpause.
		c.at, c.isAfter = 1+t.rand.IntN(4), chance(t.rand, 50)
		c.interrupt = func(author *node) { authors <- author }
	}
	d.create(entry{Topic: c.topic})
	d.process.Publish(c.topic, backlog)
	c.hasBacklog = true
	if c.pausedByOperator = t.Variant == "paused by an operator"; c.pausedByOperator {
		d.process.SetPaused(c.topic, true)
	}
	var own *fault
	if c.interrupt != nil {
		var author *node
		t.block(func() {
			select {
			case author = <-authors:
			case <-time.After(5 * time.Second):
			}
		})
		if author != nil {
			own = t.interruptRepair(c, author)
		}
	}
	err := t.await(repairWithin, c.isRepaired)
	if wasHealthy && !c.isVoid() && t.undisturbed(c.began, own) && t.acceptedBefore(c.began) {
		t.verify(checkOwed, err == nil, "%v", err)
	}
}

// acceptedBefore reports whether no operator's command, such as a leave, has been at work since a time.
func (g *group) acceptedBefore(since time.Time) bool {
	return g.activeCommands == 0 && g.lastAccepted.Before(since.Add(-aftermath))
}

// interruptRepair injects the fault of the step's variant for Step.Lasts.
func (t *task) interruptRepair(c *repairCase, author *node) *fault {
	d, f := c.nsqd, &fault{}
	if t.Variant == "a link fails" {
		f.side, f.clients = []*node{author}, []*simnet.Machine{d.machine}
		f.clientLinks = map[[2]*simnet.Machine]simnet.Link{
			{author.Machine, d.machine}: {Down: true},
			{d.machine, author.Machine}: {Down: true},
		}
	}
	defer t.inject(f).end()
	switch t.Variant {
	case "the author crashes", "all replicas crash":
		victims := []*node{author}
		if t.Variant == "all replicas crash" {
			victims = slices.Clone(t.nodes)
		}
		how := pick(t.rand, "kill", "power cut")
		t.together(victims, func(n *node) {
			if n.claim() {
				n.halt(how)
				t.sleep(t.Lasts)
				n.release()
			}
		})
	case "the nsqd crashes":
		d.abort()
		t.sleep(t.Lasts)
		d.start()
	default:
		t.sleep(t.Lasts)
	}
	return f
}

// declareMeantime declares channels while an nsqd of their topic is down, beside one that it has deleted and one that
// belongs on another nsqd. It deletes that first channel again after the repair, and restarts the nsqd once more.
func (t *task) declareMeantime() {
	c := t.beginCase()
	if c == nil {
		return
	}
	d := c.nsqd
	defer func() { d.claimed = false }()
	wasHealthy := t.converged() == nil && t.nsqdsListed() == nil
	d.create(entry{Topic: c.topic, Channel: "first"})
	t.sleep(time.Second)
	d.stopCleanly()
	t.sleep(time.Second)
	isDeclared := t.declare(c, owedChannels...) && t.declare(c, deletedChannel)
	if others := t.nsqdsWhere((*nsqd).isLive); len(others) > 0 {
		others[0].create(entry{Topic: c.topic, Channel: localChannel})
	}
	t.sleep(t.Lasts)
	d.start()
	err := t.await(repairWithin, c.isRepaired)
	if isDeclared && wasHealthy && !c.isVoid() && t.undisturbed(c.began, nil) && t.acceptedBefore(c.began) {
		t.verify(checkOwed, err == nil, "%v", err)
	}
	t.sleep(time.Second)
	if name := (entry{Topic: c.topic, Channel: deletedChannel}); d.has(name) {
		d.remove(name)
		c.isDeleted = t.await(5*time.Second, c.isDeletionApplied) == nil && !d.has(name)
	}
	d.stopCleanly()
	d.start()
	t.sleep(2 * time.Second)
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
	if !c.pausedByOperator && d.stored.Messages(c.topic).Paused {
		return fmt.Errorf("%s is paused on %s", c.topic, d.name())
	}
	return nil
}

// checkRepairs checks a group that has healed. Whatever has happened to it, no repair may be half done, and a backlog
// that no replica has repaired must be reported.
func (g *group) checkRepairs() error {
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
		lostSome := slices.ContainsFunc(owedChannels, func(name string) bool { return m.Received[name] != backlog })
		g.verify(checkBacklog, m.Waiting == backlog || !lostSome, "%s on %s has %+v", topic, c.nsqd.name(), m)
		g.must(checkOwed, g.await(repairWithin, func() error {
			if err := c.isRepaired(); err != nil && !g.reportsBacklog() {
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
			isExcused := (c == nil && !g.comparedSince.IsZero()) ||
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

func (g *group) reportsBacklog() bool {
	status, _ := g.nodes[0].status()
	return slices.ContainsFunc(status.Findings, func(f api.Finding) bool { return f.Kind == diag.TopicWaiting })
}

// hasTopicWithoutChannels reports whether a running nsqd has a topic without any channel.
func (g *group) hasTopicWithoutChannels(topic string) bool {
	return slices.ContainsFunc(g.runningNsqds(), func(d *nsqd) bool {
		return d.has(entry{Topic: topic}) &&
			!slices.ContainsFunc(sortedEntries(d.names), func(e entry) bool {
				return e.Topic == topic && e.Channel != ""
			})
	})
}
