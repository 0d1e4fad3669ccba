package search

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/simnet"
	"github.com/raftlookupd/raftlookupd/simulation"
)

const (
	// staysListed is how long an nsqd must stay listed after it has lost its last session. The value
	// is the default -replica-grace minus a margin for the monitor's sampling interval.
	staysListed = 55 * time.Second
	// steadyTopic is registered by every nsqd for as long as it runs.
	steadyTopic = "steady"
	nsqdPort    = 4150
)

// nsqd is a machine that runs an nsqd.
type nsqd struct {
	group   *group
	mode    NsqdMode
	machine *simnet.Machine
	// process is nil while the nsqd is stopped.
	process *simulation.Nsqd
	// home is the only replica that the nsqd connects to, if its mode is OneAddress.
	home *node
	// The held field is the last time at which the running process was known to have steadyTopic
	// registered, or zero.
	held time.Time
	// started is when the process started.
	started time.Time
}

func (g *group) addNsqd(mode NsqdMode) {
	d := &nsqd{group: g, mode: mode, machine: g.addClientMachine(fmt.Sprint("nsqd", len(g.nsqds)+1))}
	g.nsqds = append(g.nsqds, d)
	d.start()
}

func (d *nsqd) start() {
	d.started = time.Now()
	d.process = d.group.StartNsqd(d.machine)
	d.process.OnAcknowledged(d.checkOwnRead)
	d.process.Create(steadyTopic, "archive")
	d.configure()
}

// configure gives the nsqd the addresses of the current machines.
func (d *nsqd) configure() {
	g := d.group
	if d.process == nil || len(g.nodes) == 0 {
		return
	}
	var addresses []string
	switch d.mode {
	case OneAddress:
		if d.home == nil || d.home.retired {
			d.home = pick(g.Rand, g.nodes...)
		}
		addresses = append(addresses, d.home.TCPAddress())
	case AllAddresses:
		for _, n := range g.nodes {
			addresses = append(addresses, n.TCPAddress())
		}
	case Balancer:
		addresses = append(addresses, g.balancerName()+":4160")
	}
	d.process.SetLookupds(addresses...)
}

func (g *group) balancerName() string { return g.name + "-balancer" }

// balance points the balancer's DNS name at the ready replicas.
func (g *group) balance() {
	var ready []string
	for _, i := range g.Rand.Perm(len(g.nodes)) {
		if n := g.nodes[i]; n.state.Ready {
			ready = append(ready, n.Machine.Addr().String())
		}
	}
	g.Net.SetName(g.balancerName(), ready...)
}

// churn creates one of a few topics and channels, or deletes one that exists.
func (d *nsqd) churn() {
	if d.process == nil {
		return
	}
	r := d.group.Rand
	own := slices.DeleteFunc(d.process.Registrations(), func(name string) bool {
		return strings.HasPrefix(name, steadyTopic)
	})
	if len(own) == 0 || chance(r, 60) {
		d.process.Create(fmt.Sprint(d.machine.Name(), "-", r.IntN(5)), pick(r, "", "c0", "c1"))
		return
	}
	topic, channel, _ := strings.Cut(pick(r, own...), " ")
	d.process.Delete(topic, channel)
}

// checkOwnRead checks that a replica lists a topic as soon as it has acknowledged the REGISTER. It runs
// on the nsqd's goroutine, so the nsqd cannot unregister the topic meanwhile.
func (d *nsqd) checkOwnRead(lookupd, command string) {
	// A read waits up to 250 ms for the replica's own changes, and may omit them after that. Only a
	// faster response is therefore required to list the topic.
	const limit = 200 * time.Millisecond
	topic, registers := strings.CutPrefix(command, "REGISTER ")
	if !registers || strings.Contains(topic, " ") {
		return
	}
	g := d.group
	g.turn.Lock()
	w, began := g.workload, time.Now()
	// Skip the check in the cases where the topic may legitimately be missing. The cluster may drop the
	// sessions of a replica that it could not reach, because of a network fault or because the replica
	// has just restarted at a new address. A restore also deletes topics, but it cancels the workload's
	// context first.
	applies := func(n *node) bool {
		since := began.Add(-aftermath)
		return w.ctx.Err() == nil && n.isMember() && !n.mayLeave && n.upFor(began) && !g.hadDiskFault(n, since) &&
			(!n.moved || n.upFor(since)) && !g.anyFault(since, func(f *fault) bool { return len(f.links) > 0 })
	}
	at := g.where(func(n *node) bool { return n.state.Ready && n.TCPAddress() == lookupd && applies(n) })
	g.turn.Unlock()
	if len(at) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(g.ctx, limit)
	defer cancel()
	response, err := at[0].Do(ctx, http.MethodGet, "/lookup?topic="+topic, nil)
	g.turn.Lock()
	defer g.turn.Unlock()
	if err == nil && !strings.Contains(string(response.Body), strconv.Quote(d.machine.Name())) && applies(at[0]) {
		g.fail("reads see acknowledged changes", "%s has acknowledged %s from %s, but responds with %d %s",
			at[0], command, d.machine.Name(), response.Code, response.Body)
	}
}

func (t *task) stopNsqd() {
	if len(t.nsqds) == 0 {
		return
	}
	d := pick(t.rand, t.nsqds...)
	process := d.process
	if process == nil {
		return
	}
	d.process = nil
	d.held = time.Time{}
	t.block(process.Stop)
	if t.Variant != "for good" {
		t.sleep(t.Lasts)
		d.start()
	}
}

func (d *nsqd) detail(registry *fsm.State) fsm.ProducerDetail {
	detail, _ := registry.ProducerDetail(fsm.ProducerKey{Address: d.machine.Name(), Port: nsqdPort})
	return detail
}

// watchNsqds updates the balancer, and checks that no running nsqd is unlisted
// before its grace period is over.
func (g *group) watchNsqds() {
	g.balance()
	leader := g.leader()
	if leader == nil || !leader.state.Ready || leader.state.Registry.Index() < g.listedAt {
		return
	}
	g.listedAt = leader.state.Registry.Index()
	for _, d := range g.nsqds {
		detail := d.detail(leader.state.Registry)
		listed := slices.ContainsFunc(detail.Topics, func(r fsm.Registration) bool {
			return r.Topic == steadyTopic && r.Listed
		})
		attached := slices.ContainsFunc(detail.Sessions, func(s fsm.SessionRow) bool { return !s.Orphan })
		// A listed session does not prove that the nsqd is connected now. The session may belong to
		// the nsqd's previous process, or the cluster may be unable to commit the change that orphans
		// it.
		current := time.Since(g.lastCommit) < probeAfter &&
			(d.started.Equal(g.founded) || time.Since(d.started) > gracePeriod)
		switch {
		case d.process == nil:
		// A new cluster uses registry format 0 until the leader has heard from every founding replica. Format 0
		// does not support detached sessions, so the check does not apply until then.
		case listed && attached && current && leader.state.Registry.Format() > 0:
			d.held = g.lastCommit
		case !listed && time.Since(d.held) < staysListed:
			g.abort("nsqds stay listed", "%s does not list %s, which had a session %s ago",
				leader, d.machine.Name(), time.Since(d.held))
		}
	}
}

// nsqdsListed returns nil if every replica lists exactly what each running nsqd has registered. Extra
// registrations are allowed only for an nsqd that has an orphaned session.
func (g *group) nsqdsListed() error {
	g.observe()
	for _, d := range g.nsqds {
		if d.process == nil {
			continue
		}
		want := d.process.Registrations()
		for _, n := range g.members() {
			detail := d.detail(n.state.Registry)
			var got []string
			for _, r := range detail.Topics {
				if r.Listed {
					got = append(got, r.Topic)
				}
				for _, channel := range r.Channels {
					got = append(got, r.Topic+" "+channel)
				}
			}
			if slices.ContainsFunc(detail.Sessions, func(s fsm.SessionRow) bool { return s.Orphan }) {
				got = slices.DeleteFunc(got, func(name string) bool { return !slices.Contains(want, name) })
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				d.configure() // An nsqd reconnects only when it has something to send.
				return fmt.Errorf("%s lists %q for %s, want %q", n, got, d.machine.Name(), want)
			}
		}
	}
	return nil
}
