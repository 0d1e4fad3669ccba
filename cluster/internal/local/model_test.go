package local

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// listing is one fact in a lookup: an nsqd of a topic, or one of its channels.
type listing struct {
	topic   string
	port    int
	channel string
}

// nsqd is connected to the replica and to its peer.
type nsqd struct {
	here   *Session
	atPeer uint64
}

// trial sends the same random traffic to the replica, to its peer and to a model of nsqlookupd.
type trial struct {
	*replica
	random *rand.Rand
	nsqds  map[int]nsqd
	model  map[listing]bool
	steps  []string
}

var trialTopics = []string{"t0", "t1", "t2"}

// Through outages and recoveries, a replica lists whatever an nsqlookupd in its place would. It lists
// nothing else either, except in the first two seconds of an outage.
func TestSameAsNsqlookupd(t *testing.T) {
	seeds := []uint64{987, 1393} // These delete a topic while other changes of its nsqd are pending.
	for seed := range uint64(150) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		run(t, func(r *replica) {
			x := &trial{
				replica: r,
				random:  rand.New(rand.NewPCG(seed, 0)),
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
}

func (x *trial) step() {
	port, topic := 1+x.random.IntN(3), trialTopics[x.random.IntN(len(trialTopics))]
	channel := fmt.Sprint("c", x.random.IntN(5))
	n, running := x.nsqds[port]
	note := func(action string) {
		x.steps = append(x.steps, fmt.Sprint(action, " ", port, " ", topic, " ", channel))
	}
	switch choice := x.random.IntN(14); {
	case !running:
		note("start")
		x.nsqds[port] = nsqd{x.connect(port), x.atPeer(fsm.OpenSession(infoOf(port)))}
	case choice < 4:
		note("register")
		x.atPeer(fsm.Register(n.atPeer, topic, channel))
		x.register(n.here, topic, channel)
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
		note("delete, without telling")
		x.deleteTopic(topic, port)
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
	delete(x.model, listing{topic: topic, port: port})
}

// deleteTopic acts like an nsqadmin that cannot reach one of the nsqds.
func (x *trial) deleteTopic(topic string, unreachable int) {
	c := fsm.DeleteTopic(topic)
	x.atPeer(c)
	w := x.begin(c)
	defer x.end(w)
	if x.ConnectedToLeader() {
		number, _ := x.cfg.Journal.AppendForClient(c, nil)
		_ = x.cfg.Journal.Wait(x.t.Context(), number)
		x.noteApplied(w, true)
	} else {
		x.showLocally(w)
	}
	maps.DeleteFunc(x.model, func(l listing, _ bool) bool { return l.topic == topic })
	for port := range x.nsqds {
		if port != unreachable {
			x.unregister(port, topic)
		}
	}
}

func (x *trial) wait(d time.Duration) {
	for range d / period {
		time.Sleep(period)
		x.compare()
	}
}

func (x *trial) compare() {
	synctest.Wait()
	exact := x.UsesView() || (x.ConnectedToLeader() && x.cfg.Journal.Length() == 0)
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
	missing := slices.DeleteFunc(slices.Collect(maps.Keys(x.model)), func(l listing) bool { return got[l] })
	extra := slices.DeleteFunc(slices.Collect(maps.Keys(got)), func(l listing) bool { return x.model[l] })
	if len(missing) > 0 || (exact && len(extra) > 0) {
		x.t.Fatalf("in phase %d, %v are missing and %v are extra after %q", x.current(), missing, extra, x.steps)
	}
}
