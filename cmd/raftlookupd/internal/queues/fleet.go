package queues

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/internal/reach"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// nsqd is an nsqd in one round.
type nsqd struct {
	session reach.Session
	// link is nil if the nsqd is offline.
	link *link
	// listedIn is the state that knows the nsqd's topics.
	listedIn *fsm.State

	topics []nsqdapi.TopicStats
	err    error
}

// has reports whether the nsqd has a topic, or has left with it, according to the registry.
func (n *nsqd) has(topic string) bool {
	if n.link == nil {
		return n.listedIn.LeftWith(n.session.Nsqd.Producer(), topic)
	}
	return n.listedIn.Holds(topic, n.session.Nsqd.Producer())
}

// link is what earlier rounds have learned about a session of an nsqd.
type link struct {
	sawStranger atomic.Bool
	verified    atomic.Pointer[process]
}

// process is an nsqd that reach.Rule has approved.
type process struct {
	api       nsqdapi.Client
	startTime int64
}

func (l *link) replace(p *process) {
	if old := l.verified.Swap(p); old != nil {
		old.api.HTTP.CloseIdleConnections()
	}
}

// fleet returns all nsqds in address order. A replica that cannot commit may have dropped the nsqds of other replicas
// from its view, so those of the committed state count too.
func (c *Collector) fleet(state *fsm.State) []*nsqd {
	all := c.offline(state.Committed())
	hostnames := make(map[netip.Addr]map[string]bool)
	links := make(map[fsm.SessionKey]*link)
	connectedAt := sync.OnceValue(func() map[history.Producer]time.Time { return connectionTimes(state) })
	own, _ := c.cluster.Identity()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range slices.Compact([]*fsm.State{state.Committed(), state}) {
		for row := range s.ProducerRows(fsm.Search{}) {
			for _, session := range row.Sessions {
				source := c.sourceOf(session, own)
				if hostnames[source] == nil {
					hostnames[source] = make(map[string]bool)
				}
				hostnames[source][session.Hostname] = true
			}
			best := slices.MinFunc(row.Sessions, func(a, b fsm.SessionRow) int { return rank(a, own) - rank(b, own) })
			l, source := cmp.Or(c.links[best.SessionKey], new(link)), c.sourceOf(best, own)
			links[best.SessionKey] = l
			row.Hostname = best.Hostname
			all[row.Producer()] = &nsqd{link: l, listedIn: s, session: reach.Session{
				Nsqd:         row.ProducerInfo,
				Source:       source,
				SharesSource: func() bool { return !source.IsValid() || len(hostnames[source]) > 1 },
				SawStranger:  &l.sawStranger,
			}}
			if l.verified.Load() == nil {
				all[row.Producer()].session.Opened = connectedAt()[history.Producer(row.Producer())]
			}
		}
	}
	for key, l := range c.links {
		if links[key] == nil {
			l.replace(nil)
		}
	}
	c.links = links
	return slices.SortedFunc(maps.Values(all), func(a, b *nsqd) int {
		return cmp.Or(cmp.Compare(a.session.Nsqd.BroadcastAddress, b.session.Nsqd.BroadcastAddress),
			cmp.Compare(a.session.Nsqd.HTTPPort, b.session.Nsqd.HTTPPort))
	})
}

// rank is lowest for the session whose source says most about how this replica can reach the nsqd.
func rank(s fsm.SessionRow, ownID string) int {
	switch {
	case s.Orphan:
		return 3
	case s.SessionKey.Replica == ownID:
		return 0
	case reach.IPOf(s.From).IsLoopback():
		return 2
	}
	return 1
}

// sourceOf returns the IP address of the machine from which a session comes, which is invalid if it is unknown.
func (c *Collector) sourceOf(s fsm.SessionRow, ownID string) netip.Addr {
	source := reach.IPOf(s.From)
	if s.SessionKey.Replica == ownID || !source.IsLoopback() {
		return source
	}
	if machine := c.cluster.MachineOf(s.SessionKey.Replica); !machine.IsLoopback() {
		return machine
	}
	return source
}

// connectionTimes returns when each nsqd last connected. If the history has forgotten that, package reach takes a
// renamed machine for another one.
func connectionTimes(state *fsm.State) map[history.Producer]time.Time {
	times := make(map[history.Producer]time.Time)
	for _, r := range state.History(history.Filter{Kind: history.NsqdConnected}) {
		times[r.Producer] = r.Time
	}
	return times
}

// offline returns the nsqds that doctor reports as offline. Their messages still wait on their disks.
func (c *Collector) offline(state *fsm.State) map[fsm.ProducerKey]*nsqd {
	all := make(map[fsm.ProducerKey]*nsqd)
	names := c.cluster.OfflineNsqds(state)
	if len(names) == 0 {
		return all
	}
	slices.Sort(names)
	for _, r := range state.History(history.Filter{}) {
		k := fsm.ProducerKey(r.Producer)
		if _, isOffline := slices.BinarySearch(names, k.String()); isOffline && (all[k] == nil || r.Departure()) {
			info := fsm.ProducerInfo{
				BroadcastAddress: k.Address,
				TCPPort:          k.Port,
				HTTPPort:         cmp.Or(r.Nsqd.HTTPPort, k.Port), // The departure may have been forgotten.
				Hostname:         r.Nsqd.Hostname,
				RemoteAddress:    r.Address,
			}
			all[k] = &nsqd{session: reach.Session{Nsqd: info}, listedIn: state, err: errOffline}
		}
	}
	return all
}
