package search

import (
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// claimNsqd takes control of a random nsqd that is running. It returns nil if there is none.
func (t *task) claimNsqd() *nsqd {
	free := t.nsqdsWhere(func(d *nsqd) bool { return d.process != nil && !d.claimed })
	if len(free) == 0 {
		return nil
	}
	d := pick(t.rand, free...)
	d.claimed = true
	return d
}

func (t *task) stopNsqd() {
	d := t.claimNsqd()
	if d == nil {
		return
	}
	d.stopCleanly()
	if t.Variant != "for good" {
		t.sleep(t.Lasts)
		d.start()
		d.claimed = false
	}
}

func (t *task) abortNsqd() {
	d := t.claimNsqd()
	if d == nil {
		return
	}
	d.abort()
	t.sleep(t.Lasts)
	d.start()
	d.claimed = false
}

// abort resets the nsqd's connections and stops it, so that its sessions remain as orphans.
func (d *nsqd) abort() {
	g := d.group
	g.Logf("reset the connections of %s", d.name())
	for _, n := range g.nodes {
		g.Net.ResetConnections(n.Machine, d.machine)
	}
	d.troubled = time.Now()
	d.stop()
}

// outlastInactivity waits for Step.Lasts. Half of the time it first waits out a short
// -inactive-producer-timeout.
func (t *task) outlastInactivity() {
	if chance(t.rand, 50) {
		t.sleep(t.setup.InactiveTimeout)
	}
	t.sleep(t.Lasts)
}

// cutNsqdPower makes an nsqd vanish without closing its connections.
func (t *task) cutNsqdPower() {
	d := t.claimNsqd()
	if d == nil {
		return
	}
	t.Logf("cut the power of %s", d.name())
	d.machine.PowerOff()
	d.vanished, d.lostPower, d.lostTopics = true, time.Now(), sortedEntries(d.names)
	d.stop()
	t.outlastInactivity()
	t.Logf("power %s on", d.name())
	d.machine.PowerOn()
	d.vanished, d.regainedPower = false, time.Now()
	d.troubled = time.Now()
	if t.Variant != "for good" {
		d.start()
		d.claimed = false
	}
}

func (t *task) hangNsqd() {
	d := t.claimNsqd()
	if d == nil {
		return
	}
	setHung := func(hung bool) {
		t.Logf("%s hangs: %v", d.name(), hung)
		d.noteValid()
		d.hung = hung
		for _, loop := range d.loops() {
			loop.SetHung(hung)
		}
	}
	setHung(true)
	t.outlastInactivity()
	d.heldUp, d.behind = time.Now(), true
	// Only the loop that was ahead may have sent a last PING, and so have stayed just short of the timeout.
	for _, c := range d.contacts {
		if time.Since(c.lastPing) >= t.setup.inactiveTimeout() {
			c.upToDateSince = latest(c.upToDateSince, time.Now())
		}
	}
	setHung(false)
	d.troubled, d.resumed = time.Now(), time.Now()
	d.claimed = false
}

// startNsqds starts nsqds on new machines, as an autoscaler does.
func (t *task) startNsqds() {
	mode := AllAddresses
	if !t.setup.Recommended && len(t.setup.Nsqds) > 0 {
		mode = pick(t.rand, t.setup.Nsqds...)
	}
	var added []*nsqd
	for range min(t.Count, maxNsqds-len(t.runningNsqds())) {
		d := t.addNsqd(mode)
		d.claimed = t.Variant == "for a while"
		added = append(added, d)
		d.create(entry{Topic: pick(t.rand, topicNames...), Channel: d.name()})
	}
	if t.Variant == "for a while" {
		t.sleep(t.Lasts)
		for _, d := range added {
			d.stopCleanly()
		}
	}
}

// subscribeMany creates more channels on an nsqd than fit into a small -register-window.
func (t *task) subscribeMany() {
	if live := t.nsqdsWhere((*nsqd).isLive); len(live) > 0 {
		d := pick(t.rand, live...)
		for i := range 24 {
			d.create(entry{Topic: steadyTopic, Channel: fmt.Sprintf("worker-%057d", i)})
		}
	}
}

// cutOffClients breaks the links between some replicas and some of the nsqds and nsqadmin.
func (t *task) cutOffClients() {
	f := &fault{side: t.targets(), clientLinks: make(map[[2]*simnet.Machine]simnet.Link)}
	f.clients = []*simnet.Machine{t.admin}
	for _, d := range t.runningNsqds() {
		f.clients = append(f.clients, d.machine)
	}
	if chance(t.rand, 60) {
		f.clients = []*simnet.Machine{pick(t.rand, f.clients...)}
	}
	link := simnet.Link{Down: true}
	if t.Variant == "slow" {
		link = simnet.Link{Delay: 200 * time.Millisecond}
	}
	for _, client := range f.clients {
		t.Logf("%s (%s) between %s and %v", t.Action, t.Variant, client.Name(), f.side)
		for _, n := range f.side {
			if t.Variant != "responses" {
				f.clientLinks[[2]*simnet.Machine{client, n.Machine}] = link
			}
			if t.Variant != "requests" {
				f.clientLinks[[2]*simnet.Machine{n.Machine, client}] = link
			}
		}
	}
	t.inject(f)
	t.sleep(t.Lasts)
	f.end()
}
