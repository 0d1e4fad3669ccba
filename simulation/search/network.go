package search

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

const (
	tcpPort     = 4160
	clusterPort = 4162
	gossipPort  = 4163
)

// slowResponse delays each round trip by 300 ms.
var slowResponse = simnet.Link{Delay: 150 * time.Millisecond}

// impair sets the links between the given nodes and the group's other nodes to l. The argument
// named "which" can restrict the fault to "inbound", "outbound", "one link" or "one link, one way".
func (t *task) impair(side []*node, which string, l simnet.Link) *fault {
	others := t.except(side...)
	if strings.HasPrefix(which, "one link") && len(others) > 0 {
		side, others = side[:1], []*node{pick(t.rand, others...)}
	}
	f := &fault{side: side, links: make(map[[2]*node]simnet.Link)}
	for _, inside := range side {
		for _, outside := range others {
			if which != "inbound" {
				f.links[[2]*node{inside, outside}] = l
			}
			if which != "outbound" && which != "one link, one way" {
				f.links[[2]*node{outside, inside}] = l
			}
		}
	}
	t.Logf("%s (%s) between %v and %v", t.Action, t.Variant, side, others)
	return t.inject(f)
}

// hold keeps a fault in place for Step.Lasts, and then ends it. If Step.Alone is true, hold also
// checks that the cluster copes with the fault before ending it.
func (t *task) hold(f *fault) {
	t.sleep(t.Lasts)
	if t.Alone {
		t.checkTolerated(f)
	}
	f.end()
}

func (t *task) number() int {
	n, err := strconv.Atoi(t.Variant)
	t.Must(err)
	return n
}

func (t *task) duration() time.Duration {
	d, err := time.ParseDuration(t.Variant)
	t.Must(err)
	return d
}

func (t *task) partition() { t.hold(t.impair(t.targets(), t.Variant, simnet.Link{Down: true})) }

func (t *task) losePackets() {
	t.hold(t.impair(t.targets(), "", simnet.Link{Loss: float64(t.number()) / 100}))
}

func (t *task) delayPackets() {
	t.hold(t.impair(t.targets(), "", simnet.Link{Delay: t.duration(), Jitter: t.duration() / 4}))
}

func (t *task) limitBandwidth() {
	t.hold(t.impair(t.targets(), "", simnet.Link{Bandwidth: t.number()}))
}

// blackHole drops full-size packets, and then writes log entries that are large enough to need such
// packets.
func (t *task) blackHole() {
	f := t.impair(t.targets(), t.Variant, simnet.Link{MTU: 1400})
	t.spawn(func() { _ = t.createChannels(t.target(), 40) })
	t.hold(f)
}

// restartCutOff restarts a replica that then cannot catch up, although its clients reach it. An nsqd with many
// channels has to register them all again.
func (t *task) restartCutOff() {
	n := t.target()
	if !n.claim() {
		return
	}
	link := simnet.Link{Down: true}
	if t.Variant == "MTU black hole" {
		link = simnet.Link{MTU: 1400}
	}
	f := t.impair([]*node{n}, "", link)
	outage := t.disturb()
	n.halt(t.anyHalt())
	t.subscribeMany()
	t.sleep(time.Second)
	n.release()
	outage.end()
	t.hold(f)
}

func (t *task) firewall() {
	if t.Variant == "inbound connections" {
		t.hold(t.impair(t.targets(), "inbound", simnet.Link{FilteredPorts: []uint16{clusterPort}}))
		return
	}
	t.hold(t.impair(t.targets(), "", map[string]simnet.Link{
		"UDP":             {NoUDP: true},
		"gossip port":     {BlockedPorts: []uint16{gossipPort}},
		"cluster port":    {BlockedPorts: []uint16{clusterPort}},
		"new connections": {RefusedPorts: []uint16{clusterPort}},
	}[t.Variant]))
}

// delayStreams puts a proxy between the replicas that holds some messages back until long after their senders
// have given up. In the variant "after an outage", the target first misses so many entries that it may need a
// snapshot.
func (t *task) delayStreams() {
	n := t.target()
	proxy, holdsFor := simnet.Proxy{Holds: 0.05, MaxDelay: t.Lasts}, min(t.Lasts, 5*time.Second)
	switch t.Variant {
	case "large messages":
		proxy = simnet.Proxy{Holds: 0.5, MinSize: 500, MaxDelay: t.Lasts}
	case "after an outage": // Only the first attempt is late, so that a retry overtakes it.
		proxy, holdsFor = simnet.Proxy{Holds: 1, MinSize: 500, MaxDelay: 5 * time.Second}, time.Second
	}
	if t.Variant == "after an outage" && n.claim() {
		outage := t.disturb()
		n.halt("kill")
		for range 40 {
			if t.anyNode().write() != nil {
				break
			}
		}
		t.sleep(2 * time.Second)
		n.release()
		outage.end()
	}
	f := t.impair([]*node{n}, "", simnet.Link{Proxy: proxy})
	t.sleep(holdsFor)
	// Let new streams through, but count the fault as active until the last held message has arrived.
	for ends := range f.links {
		f.links[ends] = simnet.Link{}
	}
	t.applyLinks()
	t.sleep(max(proxy.MaxDelay-t.Lasts, 0))
	t.hold(f)
}

func (t *task) resetConnections() {
	f := t.inject(&fault{side: t.targets()})
	defer f.end()
	for _, d := range t.nsqds {
		f.clients = append(f.clients, d.machine)
	}
	for _, n := range f.side {
		t.Logf("reset the connections of %s", n)
		for _, other := range t.except(n) {
			t.Net.ResetConnections(n.Machine, other.Machine)
		}
		for _, d := range t.nsqds {
			t.Net.ResetConnections(n.Machine, d.machine)
		}
	}
}

func (t *task) breakDNS() {
	state := simnet.DNSFailing
	if t.Variant == "silent" {
		state = simnet.DNSSilent
	}
	f := t.inject(&fault{resolvers: t.targets()})
	t.Logf("DNS is %s on %v", t.Variant, f.resolvers)
	for _, n := range f.resolvers {
		n.Machine.SetDNS(state)
	}
	t.hold(f)
	t.Logf("DNS works on %v", f.resolvers)
	for _, n := range f.resolvers {
		n.Machine.SetDNS(simnet.DNSWorking)
	}
}

// catchUpSlowly makes a replica fall behind, and limits its bandwidth so that catching up takes
// several seconds. The replica must catch up over any link that is faster than the write rate.
func (t *task) catchUpSlowly() {
	const (
		channels  = 900 // about 130 kB of log
		bandwidth = 40_000
		limit     = 30 * time.Second
	)
	behind, began := t.target(), time.Now()
	if t.converged() != nil || len(t.voters()) < 3 || !behind.claim() {
		return
	}
	f := t.impair([]*node{behind}, "", simnet.Link{Bandwidth: bandwidth})
	defer f.end()
	behind.halt("kill")
	err := t.await(10*time.Second, func() error { return t.createChannels(t.anyNode(), channels) })
	behind.release()
	if err != nil {
		return
	}
	if err := t.await(limit, behind.isReady); t.undisturbed(began, f) {
		t.must(checkNarrowLinks, err)
	}
}

func (t *task) createMany() { _ = t.createChannels(t.target(), 300) }

// createChannels creates channels with long names in one request, which makes large log entries.
func (t *task) createChannels(at *node, count int) error {
	var body strings.Builder
	topic := fmt.Sprintf("bulk-%059d", t.Seed)
	for i := range count {
		fmt.Fprintf(&body, `{"action":"create","topic":%q,"channel":"%064d"}`, topic, i)
	}
	_, err := at.request(http.MethodPost, "/topics/apply", strings.NewReader(body.String()))
	t.Logf("create %d channels at %s: %v", count, at, err)
	return err
}
