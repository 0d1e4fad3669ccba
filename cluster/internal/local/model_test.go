package local

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// listing is one fact in a lookup: an nsqd of a topic, or one of its channels.
type listing struct {
	topic   string
	port    int
	channel string
}

// nsqd is connected to the replica, and usually to its peer.
type nsqd struct {
	here *Session
	// atPeer is 0 if the nsqd is not connected to the peer, which then ignores its changes.
	atPeer uint64
	// names holds what the nsqd has. The value is false once an operator has deleted the name at the lookupds.
	names map[name]bool
}

// trial sends the same random traffic to the replica, to its peer and to a model of nsqlookupd.
type trial struct {
	*replica
	random *rand.Rand
	// mishaps decides on restores and refusals, and on which nsqds and writes are out of luck. It may be nil.
	mishaps *rand.Rand
	nsqds   map[int]nsqd
	// model holds what must be listed. What a restore may have removed or brought back has the value false.
	model map[listing]bool
	// restoring is set until the replica has caught up with a restore. Its view cannot tell meanwhile whether its
	// own deletions came before or after.
	restoring bool
	steps     []string
}

var trialTopics = []string{"t0", "t1", "t2"}

// Through outages and recoveries, a replica lists whatever an nsqlookupd in its place would. It lists
// nothing else either, except in the first two seconds of an outage. A restore takes nothing from a live
// nsqd, and what is refused changes nothing.
func TestSameAsNsqlookupd(t *testing.T) {
	for _, seed := range []uint64{987, 1393} { // These delete a topic while other changes of its nsqd are pending.
		runTrial(t, seed, nil)
	}
	for seed := range uint64(150) {
		runTrial(t, seed, rand.New(rand.NewPCG(seed, 1)))
	}
}

func runTrial(t *testing.T, seed uint64, mishaps *rand.Rand) {
	run(t, func(r *replica) {
		x := &trial{
			replica: r,
			random:  rand.New(rand.NewPCG(seed, 0)),
			mishaps: mishaps,
			nsqds:   make(map[int]nsqd),
			model:   make(map[listing]bool),
			steps:   []string{fmt.Sprint("seed ", seed)},
		}
		for range 100 {
			x.step()
			x.compare()
		}
		x.setConnected(true)
		for _, n := range x.nsqds {
			x.atPeer(fsm.Settle(n.atPeer))
			n.here.Ping()
		}
		x.wait(5 * time.Second)
		x.expectPhase(replicating)
	})
}

// oneIn reports whether a mishap happens, with the odds of one in n.
func (x *trial) oneIn(n int) bool { return x.mishaps != nil && x.mishaps.IntN(n) == 0 }

func (x *trial) step() {
	port, topic := 1+x.random.IntN(3), trialTopics[x.random.IntN(len(trialTopics))]
	channel := fmt.Sprint("c", x.random.IntN(5))
	n, running := x.nsqds[port]
	note := func(action string) {
		x.steps = append(x.steps, fmt.Sprint(action, " ", port, " ", topic, " ", channel))
	}
	switch choice := x.random.IntN(14); {
	case !running:
		n = nsqd{here: x.connect(port), names: make(map[name]bool)}
		if !x.oneIn(3) {
			n.atPeer = x.atPeer(fsm.OpenSession(infoOf(port)))
		}
		note(fmt.Sprint("start, at the peer: ", n.atPeer != 0))
		x.nsqds[port] = n
	case x.oneIn(20):
		note("restore")
		x.restoreWithout(topic)
	case x.oneIn(20):
		note("refuse")
		x.refuse(n, topic, channel)
	case choice < 4:
		note("register")
		x.atPeer(fsm.Register(n.atPeer, topic, channel))
		x.register(n.here, topic, channel)
		n.names[name{topic, ""}], n.names[name{topic, channel}] = true, true
		x.model[listing{topic: topic, port: port}] = true
		x.model[listing{topic: topic, channel: channel}] = true
	case choice == 4:
		note("unregister")
		x.unregister(port, topic)
	case choice == 5:
		note("ping")
		x.atPeer(fsm.Settle(n.atPeer))
		n.here.Ping()
	case choice == 6:
		note("stop")
		x.atPeer(fsm.CloseSession(n.atPeer))
		n.here.Close()
		delete(x.nsqds, port)
		maps.DeleteFunc(x.model, func(l listing, _ bool) bool { return l.port == port })
	case choice == 7:
		waits := x.ConnectedToLeader() || x.oneIn(2)
		note(fmt.Sprint("delete, waiting: ", waits, ", without telling"))
		x.deleteTopic(topic, port, waits)
	case choice == 8 || choice == 9:
		note(fmt.Sprint("connected: ", !x.ConnectedToLeader()))
		x.setConnected(!x.ConnectedToLeader())
	case choice == 10 && !x.ConnectedToLeader():
		note("lost")
		x.command(fsm.LoseReplica("self", 1))
	default:
		d := time.Duration(x.random.IntN(30)) * period
		note("wait " + d.String())
		x.wait(d)
	}
}

func (x *trial) unregister(port int, topic string) {
	n := x.nsqds[port]
	x.atPeer(fsm.Unregister(n.atPeer, topic, ""))
	x.replica.unregister(n.here, topic)
	maps.DeleteFunc(n.names, func(held name, _ bool) bool { return held.topic == topic })
	delete(x.model, listing{topic: topic, port: port})
}

// deleteTopic acts like an nsqadmin that cannot reach one of the nsqds. Unless waits is set, the replica gives
// up on the commit at once.
func (x *trial) deleteTopic(topic string, unreachable int, waits bool) {
	c := fsm.DeleteTopic(topic)
	x.atPeer(c)
	x.set(&x.diskFull, !waits)
	err := x.Write(x.t.Context(), c)
	x.set(&x.diskFull, false)
	if (x.ConnectedToLeader() && err != nil) || (!x.ConnectedToLeader() && !errors.Is(err, api.ErrLocalOnly)) {
		x.t.Fatalf("the deletion returned %v after %q", err, x.steps)
	}
	maps.DeleteFunc(x.model, func(l listing, _ bool) bool { return l.topic == topic })
	for port, n := range x.nsqds {
		if port != unreachable {
			x.unregister(port, topic)
		}
		for held := range n.names {
			n.names[held] = n.names[held] && held.topic != topic
		}
	}
}

// restoreWithout restores through the peer a backup that has everything but one topic. The replica may learn of
// it much later, so the model only says what must stay.
func (x *trial) restoreWithout(topic string) {
	x.restoring = true
	changes := []fsm.Change{fsm.Prune(topic)}
	for n := range 5 {
		channel := fmt.Sprint("c", n)
		changes = append(changes, fsm.PruneChannel(topic, channel))
		if l := (listing{topic: topic, channel: channel}); x.model[l] {
			x.model[l] = slices.ContainsFunc(slices.Collect(maps.Values(x.nsqds)), func(n nsqd) bool {
				return n.names[name{topic, channel}]
			})
		}
	}
	x.atPeerTogether(append(changes, fsm.Resync(fsm.AllTopics))...)
	for port, n := range x.nsqds {
		for held := range n.names {
			l := listing{topic: held.topic, channel: held.channel}
			if held.channel == "" {
				l.port = port
			}
			if _, listed := x.model[l]; !listed {
				x.model[l] = false
			}
		}
	}
}

// refuse sends a REGISTER and a deletion that the limits reject, and a deletion for which the journal has no room.
func (x *trial) refuse(n nsqd, topic, channel string) {
	settings := &x.cfg.Sessions.cfg
	settings.Admit = func(fsm.Change, int) (func(uint64), error) { return nil, api.ErrLimit }
	_, err := n.here.Register(topic, channel)
	if !errors.Is(err, api.ErrLimit) || !errors.Is(x.Write(x.t.Context(), fsm.DeleteTopic(topic)), api.ErrLimit) {
		x.t.Fatalf("the limits were ignored after %q", x.steps)
	}
	settings.Admit = nil
	if x.writeRejection() != nil { // The deletion would apply to the view without being queued.
		return
	}
	x.set(&x.stalled, true)
	fillers := x.fillHTTPShare()
	if err := x.Write(x.t.Context(), fsm.DeleteTopic(topic)); !errors.Is(err, api.ErrOverloaded) {
		x.t.Fatalf("the deletion returned %v after %q", err, x.steps)
	}
	x.cfg.Journal.Withdraw(fillers...)
	x.set(&x.stalled, false)
	time.Sleep(period) // The Sender pauses after a failure.
}

func (x *trial) wait(d time.Duration) {
	for range d / period {
		time.Sleep(period)
		x.compare()
	}
}

func (x *trial) compare() {
	synctest.Wait()
	current := !x.UsesView() && x.ConnectedToLeader() && x.cfg.Journal.Length() == 0
	x.restoring = x.restoring && !current
	exact := current || (x.UsesView() && !x.restoring)
	got := make(map[listing]bool)
	for _, topic := range trialTopics {
		ports, channels := x.lookup(topic)
		for _, port := range ports {
			got[listing{topic: topic, port: port}] = true
		}
		for _, channel := range channels {
			got[listing{topic: topic, channel: channel}] = true
		}
	}
	missing := slices.DeleteFunc(slices.Collect(maps.Keys(x.model)), func(l listing) bool {
		return got[l] || !x.model[l]
	})
	extra := slices.DeleteFunc(slices.Collect(maps.Keys(got)), func(l listing) bool {
		_, allowed := x.model[l]
		return allowed
	})
	if len(missing) > 0 || (exact && len(extra) > 0) {
		x.t.Fatalf("in phase %d, %v are missing and %v are extra after %q", x.current(), missing, extra, x.steps)
	}
}
