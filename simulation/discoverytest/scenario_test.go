package discoverytest

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// scenario is one seed's cluster, nsqds and publishers.
type scenario struct {
	w   *simulation.World
	c   simulation.Cluster
	app *simnet.Machine
	// isBalanced is set if the publishers have only the address of a TCP balancer.
	isBalanced bool

	mu    sync.Mutex
	nsqds map[string]*nsqd
	observations
	longest  map[situation]time.Duration
	timeline []string
}

// nsqd is a simulated nsqd. scenario.mu guards its fields.
type nsqd struct {
	*simulation.Nsqd
	startedAt time.Time
	// untried holds the lookupds that the nsqd has yet to try. It fetches no channels until there are none.
	untried             []string
	isStopped, isSilent bool
	// drainedAt is when the drain was acknowledged, or zero.
	drainedAt time.Time
	// mayBeDrained is set while the outcome of a drain or an undrain is unknown.
	mayBeDrained bool
	// offeredSince is since when some replica has offered the live nsqd without a break, or zero.
	offeredSince time.Time
}

func (s *scenario) run(w *simulation.World) {
	mode := []string{"overlay", "overlay", "overlay", "serve"}[w.Rand.IntN(4)]
	s.isBalanced = w.Rand.IntN(3) == 0
	s.w, s.c, s.app = w, w.StartCluster(3, "-without-quorum="+mode), w.AddMachine("app")
	s.backends = s.c
	s.note("%s mode; balancer: %t", mode, s.isBalanced)
	s.startNsqd(w.Rand.IntN(2) == 0)
	s.startNsqd(w.Rand.IntN(2) == 0)
	w.Go(s.observe)
	time.Sleep(2 * time.Second)
	s.startPublisher()
	repairs := make(map[*simulation.Replica]func())
	for range 24 {
		time.Sleep(time.Duration(w.Rand.IntN(8000)) * time.Millisecond)
		replica := s.c[w.Rand.IntN(len(s.c))]
		n := s.nsqds[fmt.Sprint("n", w.Rand.IntN(len(s.nsqds)))]
		switch step := w.Rand.IntN(14); {
		case step < 5 && repairs[replica] != nil:
			s.note("repair %s", replica)
			repairs[replica]()
			delete(repairs, replica)
		case step < 4 && len(repairs) < 2:
			repairs[replica] = s.damage(replica)
		case step < 7:
			s.startPublisher()
		case step < 10:
			s.toggleDrain(n)
		case step == 10:
			s.startNsqd(w.Rand.IntN(2) == 0)
		case step > 11:
			s.replaceNsqds()
		case !n.isStopped:
			s.stopNsqd(n, w.Rand.IntN(3) == 0)
		}
	}
	time.Sleep(30 * time.Second) // This outlasts every limit.
	for _, replica := range s.c.Running() {
		replica.Resume()
	}
}

func (s *scenario) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteLocked(format, args...)
}

func (s *scenario) noteLocked(format string, args ...any) {
	s.timeline = append(s.timeline, fmt.Sprintf("%6.1f ", s.w.Elapsed().Seconds())+fmt.Sprintf(format, args...))
}

// failLocked fails the test, and marks the moment in the timeline.
func (s *scenario) failLocked(format string, args ...any) {
	s.noteLocked(format, args...)
	s.w.Errorf(format, args...)
}

func (s *scenario) damage(replica *simulation.Replica) (repair func()) {
	s.mu.Lock()
	s.faultAt = time.Now() // The observer can miss a short fault.
	s.mu.Unlock()
	restart := func() { s.w.Must(replica.Start()) }
	setLinks := func(link simnet.Link) {
		for _, other := range s.c.Without(replica) {
			s.w.Net.SetLink(replica.Machine, other.Machine, link)
		}
	}
	switch s.w.Rand.IntN(5) {
	case 0:
		s.note("kill %s", replica)
		replica.Kill()
		return restart
	case 1:
		s.note("power off %s", replica)
		replica.PowerCut()
		return restart
	case 2:
		s.note("pause %s", replica)
		replica.Pause()
		return replica.Resume
	}
	s.note("isolate %s", replica)
	setLinks(simnet.Link{Down: true})
	return func() { setLinks(simnet.Link{}) }
}

// startNsqd starts an nsqd that needs up to 0.6 s to try its lookupds, and a second for each silent one.
func (s *scenario) startNsqd(hasTopic bool) {
	machine := s.w.AddMachine(fmt.Sprint("n", len(s.nsqds)))
	link := simnet.Link{Delay: time.Duration(s.w.Rand.IntN(50)) * time.Millisecond}
	for _, replica := range s.c {
		s.w.Net.SetLink(machine, replica.Machine, link)
	}
	s.note("start %s, %v away; with the topic: %t", machine.Name(), link.Delay, hasTopic)
	n := &nsqd{Nsqd: s.w.StartNsqd(machine), startedAt: time.Now(), untried: s.c.TCPAddresses()}
	n.Observe(func(e simulation.Exchange) {
		s.mu.Lock()
		defer s.mu.Unlock()
		n.untried = slices.DeleteFunc(n.untried, func(lookupd string) bool { return lookupd == e.Lookupd })
	})
	if hasTopic {
		n.Create("orders", "")
	}
	s.mu.Lock()
	s.nsqds[n.Name()] = n
	s.mu.Unlock()
	n.SetLookupds(s.c.TCPAddresses()...)
}

// replaceNsqds leaves the publishers no choice but an empty nsqd that is starting.
func (s *scenario) replaceNsqds() {
	for _, name := range slices.Sorted(maps.Keys(s.nsqds)) {
		if n := s.nsqds[name]; !n.isStopped {
			s.stopNsqd(n, s.w.Rand.IntN(3) == 0)
		}
	}
	time.Sleep(time.Duration(s.w.Rand.IntN(4000)) * time.Millisecond)
	s.startNsqd(false)
}

func (s *scenario) stopNsqd(n *nsqd, isSilent bool) {
	s.note("stop %s; silent: %t", n.Name(), isSilent)
	s.mu.Lock()
	n.isStopped, n.isSilent, n.offeredSince = true, isSilent, time.Time{}
	s.mu.Unlock()
	if isSilent {
		n.Machine.PowerOff()
	}
	n.Stop()
}

// toggleDrain sends its request only to a replica that can commit, as lookupctl does.
func (s *scenario) toggleDrain(n *nsqd) {
	for _, replica := range s.c.Running() {
		if resp, err := s.get(replica, "/topics?consistency=linearizable"); err != nil || resp.Code != http.StatusOK {
			continue
		}
		s.mu.Lock()
		undo := !n.drainedAt.IsZero() || n.mayBeDrained
		n.drainedAt, n.mayBeDrained, n.offeredSince = time.Time{}, true, time.Time{}
		s.mu.Unlock()
		err := replica.Post(fmt.Sprintf("/producer/drain?node=%s:4151&undo=%t", n.Name(), undo))
		s.note("drain %s; undo: %t; error: %v", n.Name(), undo, err)
		s.mu.Lock()
		if n.mayBeDrained = err != nil; err == nil && !undo {
			n.drainedAt = time.Now()
		}
		s.mu.Unlock()
		return
	}
}
