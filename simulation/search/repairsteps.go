package search

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/nsqlookupd"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// beginCase claims a running nsqd, and returns nil if there is none. The caller must call end.
func (t *task) beginCase() *repairCase {
	d := t.claimNsqd()
	if d == nil {
		return nil
	}
	c := &repairCase{topic: fmt.Sprint(d.name(), "-", len(d.repairCases)), nsqd: d, began: time.Now(), clusterID: t.id}
	d.repairCases[c.topic] = c
	d.ping()
	t.sleep(time.Second)
	c.wasHealthy = t.isUpToDate()
	return c
}

func (c *repairCase) end() { c.nsqd.claimed = false }

// isUpToDate reports whether the cluster works, and every replica has what the nsqds have.
func (g *group) isUpToDate() bool { return g.converged() == nil && g.nsqdsListed() == nil }

// awaitRegistry reports whether every replica has applied what the case's nsqd has done so far.
func (t *task) awaitRegistry(c *repairCase) bool {
	t.sleep(2 * time.Second)
	return t.isUpToDate() && c.nsqd.process.Backlog() == 0
}

// declare creates channels in the registry with plain requests, and reports whether all were acknowledged.
func (t *task) declare(c *repairCase, channels ...string) bool {
	return !slices.ContainsFunc(channels, func(channel string) bool {
		return !t.createWith("", t.anyNode(), c.name(channel))
	})
}

// isUndisturbed reports whether nothing but its step has interfered with a case. own is that step's fault, or nil.
func (c *repairCase) isUndisturbed(own *fault) bool {
	g := c.nsqd.group
	return c.wasHealthy && !c.isVoid() && g.undisturbed(c.began, own) && g.acceptedBefore(c.began)
}

// acceptedBefore reports whether no operator's command, such as a leave, has been at work since a time.
func (g *group) acceptedBefore(since time.Time) bool {
	return g.activeCommands == 0 && g.lastAccepted.Before(since.Add(-aftermath))
}

// awaitRepair waits for the owed channels, which must come unless another step interferes.
func (t *task) awaitRepair(c *repairCase, own *fault) {
	if err := t.await(repairWithin, c.isRepaired); c.isUndisturbed(own) {
		t.verify(checkOwed, err == nil, "%v", err)
	}
}

// publishBacklog makes the nsqd create the case's topic without a fetch.
func (c *repairCase) publishBacklog() {
	c.nsqd.create(c.name(""))
	c.nsqd.process.Publish(c.topic, backlog)
}

// consumeAtOnce subscribes to one of the owed channels as soon as a replica lists the nsqd. Unless a fault has cut
// the hold short, the other channel must get the backlog too.
func (t *task) consumeAtOnce(c *repairCase) {
	d, request := c.nsqd, nsqlookupd.Listing{Path: "/lookup", Topic: c.topic}
	err := t.await(openingHold, func() error {
		if s := t.consume(t.anyNode(), request); !s.shows[entry{Topic: c.topic, Nsqd: d.name()}] {
			return fmt.Errorf("%s does not list %s under %s", s.node, d.name(), c.topic)
		}
		return nil
	})
	if err == nil && d.has(c.name("")) {
		c.hasBacklog = c.hasBacklog && c.isUndisturbed(nil)
		d.create(c.name(owedChannels[1]))
	}
}

// failFetch makes an nsqd create a declared topic without its channels. The variant says what interrupts the repair,
// or what else happens to the topic.
func (t *task) failFetch() {
	c := t.beginCase()
	if c == nil {
		return
	}
	defer c.end()
	if !t.declare(c, owedChannels...) || (t.Variant == "after a deletion" && !t.useAndDelete(c)) {
		return
	}
	c.publishBacklog()
	c.hasBacklog = true
	var own *fault
	switch t.Variant {
	case "undisturbed", "after a deletion":
	case "a consumer waits":
		t.consumeAtOnce(c)
	case "paused by an operator":
		c.pausedByOperator = true
		c.nsqd.process.SetPaused(c.topic, true)
	default:
		if author := t.awaitRequest(c); author != nil {
			own = t.interruptRepair(c, author)
		}
	}
	t.awaitRepair(c, own)
}

// useAndDelete makes the nsqd create and delete the topic with its channels, which must suspend no declaration. It
// reports whether the replicas have heard all of that.
func (t *task) useAndDelete(c *repairCase) bool {
	d := c.nsqd
	for _, channel := range owedChannels {
		d.create(c.name(channel))
	}
	t.sleep(time.Second)
	d.remove(c.name(""))
	t.sleep(2 * time.Second)
	c.lostName = d.drops[c.name(owedChannels[0])] != nil
	return !c.lostName
}

// awaitRequest returns the author of a random one of the repair's requests, or nil if that does not come soon.
func (t *task) awaitRequest(c *repairCase) (author *node) {
	authors := make(chan *node, 1)
	// A repair sends four requests: a pause, two creations and an unpause.
	c.at, c.isAfter = 1+t.rand.IntN(4), chance(t.rand, 50)
	c.interrupt = func(author *node) { authors <- author }
	t.block(func() {
		select {
		case author = <-authors:
		case <-time.After(5 * time.Second):
		}
	})
	return author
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
	case "the nsqd is renamed":
		d.abort()
		t.sleep(t.Lasts)
		d.startRenamed(f)
	default:
		t.sleep(t.Lasts)
	}
	return f
}

// declareMeantime declares channels while an nsqd of their topic is down, beside one that belongs on another nsqd.
// The nsqd deletes one of the declared channels after the repair, and restarts once more.
func (t *task) declareMeantime() {
	c := t.beginCase()
	if c == nil {
		return
	}
	defer c.end()
	c.nsqd.create(c.name(firstChannel))
	t.sleep(time.Second)
	c.nsqd.stopCleanly()
	t.sleep(time.Second)
	isDeclared := t.declare(c, owedChannels...) && t.declare(c, deletedChannel)
	t.subscribeElsewhere(c)
	t.sleep(t.Lasts)
	if t.Variant == "and renamed" {
		c.nsqd.startRenamed(nil)
	} else {
		c.nsqd.start()
	}
	if isDeclared {
		t.awaitRepair(c, nil)
	}
	t.sleep(time.Second)
	d := c.nsqd
	if name := c.name(deletedChannel); d.has(name) {
		d.remove(name)
		c.isDeleted = t.await(5*time.Second, c.isDeletionApplied) == nil && !d.has(name)
	}
	d.stopCleanly()
	d.start()
	t.sleep(2 * time.Second)
}

// subscribeElsewhere creates localChannel on another nsqd, and reports whether there is one.
func (t *task) subscribeElsewhere(c *repairCase) bool {
	others := t.nsqdsWhere(func(d *nsqd) bool { return d.isLive() && d != c.nsqd })
	if len(others) > 0 {
		others[0].create(c.name(localChannel))
	}
	return len(others) > 0
}

// returnEmpty makes an nsqd lose its data, and take messages before it has a lookupd.
func (t *task) returnEmpty() {
	c := t.beginCase()
	if c == nil {
		return
	}
	defer c.end()
	d := c.nsqd
	if t.Variant == "declared channels" && !t.declare(c, owedChannels...) {
		return
	}
	for _, channel := range owedChannels {
		d.create(c.name(channel))
	}
	if !t.awaitRegistry(c) {
		return
	}
	// Only a replica that had the old connection can tell that the nsqd has restarted since.
	crashes := chance(t.rand, 50) && (d.mode != Balancer || t.Variant == "declared channels")
	if crashes {
		d.abort()
	} else {
		d.stopCleanly()
	}
	t.sleep(time.Second + t.Lasts)
	d.loseData()
	d.start()
	c.lostName = false
	c.publishBacklog()
	c.hasBacklog = true
	if !crashes { // Orphans keep the nsqd listed, so nothing can hold a consumer back.
		t.consumeAtOnce(c)
	}
	t.awaitRepair(c, nil)
	// After a fault, the topic can look old, and is then owed only what is declared.
	c.hasBacklog = c.hasBacklog && c.isUndisturbed(nil)
}

// declareForRunning declares the channels of a topic that an nsqd has had for a while.
func (t *task) declareForRunning() {
	c := t.beginCase()
	if c == nil {
		return
	}
	defer c.end()
	switch t.Variant {
	case "one by one":
		t.declareOneByOne(c)
	case "beside a local channel":
		t.declareBesideLocal(c)
	case "from an old list":
		t.postOldList(c)
	case "after a deletion in the registry":
		t.declareAgain(c)
	}
}

// declareOneByOne declares the first channels of a topic 2 s apart. They must share its backlog.
func (t *task) declareOneByOne(c *repairCase) {
	if c.publishBacklog(); !t.awaitRegistry(c) {
		return
	}
	began := time.Now()
	if !t.declare(c, owedChannels[0]) {
		return
	}
	t.sleep(2 * time.Second)
	if t.declare(c, owedChannels[1]) {
		c.hasBacklog = time.Since(began) < declarationsWithin
		t.awaitRepair(c, nil)
	}
}

// declareBesideLocal declares channels that would take a backlog from a channel that only another nsqd has so far.
func (t *task) declareBesideLocal(c *repairCase) {
	defer c.nsqd.remove(c.name(""))
	if c.publishBacklog(); !t.awaitRegistry(c) || !t.subscribeElsewhere(c) || !t.awaitRegistry(c) {
		return
	}
	if !t.anyNode().keeps(c.topic) || !t.declare(c, owedChannels...) {
		return
	}
	t.sleep(declarationsWithin + soon)
	if m := c.nsqd.process.Messages(c.topic); !c.isVoid() {
		t.verify(checkBacklog, m.Waiting == backlog, "%s on %s has %+v, which leaves out %s",
			c.topic, c.nsqd.name(), m, localChannel)
	}
}

// postOldList sends plain requests for a channel of another nsqd and for a deleted one, which must declare neither.
func (t *task) postOldList(c *repairCase) {
	deleted := c.name(deletedChannel)
	if !t.createWith(api.CopyHeader, t.anyNode(), deleted) ||
		t.anyNode().command("/channel/delete?"+query(deleted)) != nil {
		return
	}
	if c.nsqd.create(c.name(firstChannel)); !t.awaitRegistry(c) {
		return
	}
	c.isDeleted = true
	list := []string{deletedChannel}
	if t.subscribeElsewhere(c) && t.awaitRegistry(c) &&
		slices.Contains(t.anyNode().durableChannels(c.topic), localChannel) {
		list = append(list, localChannel)
	}
	if t.declare(c, append(list, owedChannels...)...) {
		t.awaitRepair(c, nil)
	}
}

// declareAgain deletes a channel in the registry alone, and declares it. The nsqd still has it, so it sends no
// REGISTER, and the replicas must find that out themselves.
func (t *task) declareAgain(c *repairCase) {
	d, name := c.nsqd, c.name(firstChannel)
	if d.create(name); !t.awaitRegistry(c) {
		return
	}
	if t.anyNode().command("/channel/delete?"+query(name)) != nil ||
		!t.createWith(api.DeclareHeader, t.anyNode(), name) {
		d.remove(c.name("")) // Either request may yet take effect.
		return
	}
	err := t.await(soon, func() error {
		t.observe()
		if n := t.anyNode(); !n.isOpen || !d.isRegistered(n.inspection.Registry, name) {
			return fmt.Errorf("%s does not know that %s has %s", n, d.name(), name)
		}
		return nil
	})
	if c.isUndisturbed(nil) {
		t.verify(checkOwed, err == nil, "%v", err)
	}
}
