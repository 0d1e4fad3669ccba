package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// goneNsqds returns the nsqds that disconnected within findings.GoneFor and have not come back. The
// result omits nsqds that an operator has drained. connectedNsqds lists the current nsqds, and
// idleTopics lists the topics that no nsqd has registered. The second result is true if the history
// is full, in which case the list may be incomplete.
//
// A current nsqd counts as gone if its machine responds to no replica.
func goneNsqds(state *fsm.State, connectedNsqds []fsm.ProducerRow, idleTopics map[string]bool, now time.Time) (
	gone []findings.GoneNsqd, more bool,
) {
	accounted := make(map[history.Producer]bool)
	for _, n := range connectedNsqds {
		accounted[history.Producer(n.Producer())] = true
	}
	for _, d := range state.Drained() {
		accounted[history.Producer(d.Producer)] = true
	}
	left := make(map[history.Producer]history.Record)
	note := func(r history.Record) {
		if !accounted[r.Producer] && now.Sub(r.Time) < findings.GoneFor && r.Index >= left[r.Producer].Index {
			left[r.Producer] = r
		}
	}
	lastSeen := make(map[history.Producer]time.Time)
	lastHolder := make(map[history.Producer][]string)
	for topic, last := range newest(state.History(history.Filter{Kind: history.TopicIdle})) {
		if idleTopics[topic] {
			lastHolder[last.Producer] = append(lastHolder[last.Producer], topic)
			// This record also identifies an nsqd that may be gone. The nsqd's own disconnect
			// record may already have been evicted from the history.
			note(last)
		}
	}
	for _, kind := range []history.Kind{history.NsqdDisconnected, history.NsqdExpired} {
		records := state.History(history.Filter{Kind: kind})
		more = more || (len(records) >= history.Kept && now.Sub(records[0].Time) < findings.GoneFor)
		for _, r := range records {
			note(r)
			lastSeen[r.Producer] = later(lastSeen[r.Producer], r.LastSignOfLife())
		}
	}
	for _, n := range connectedNsqds {
		if producer := history.Producer(n.Producer()); n.UnreachableSince != 0 && n.Drained == nil {
			// The time is by a replica's clock, which may be ahead. Another replica may have seen the nsqd stop since.
			since := slices.MinFunc([]time.Time{history.At(n.UnreachableSince), now}, time.Time.Compare)
			at := later(lastSeen[producer], since)
			gone = append(gone, findings.GoneNsqd{Name: producer.String(), At: at, IsListed: true})
		}
	}
	if len(left)+len(gone) == 0 {
		return nil, more
	}

	retired := retirements(state)
	moved := movedNsqds(state, connectedNsqds)
	renamed := renamedNsqds(state, connectedNsqds)
	for producer, r := range left {
		topics := lastHolder[producer]
		if retired[producer] > r.Index || moved[producer] {
			continue
		}
		if len(topics) == 0 && (renamed[producer] || now.Sub(r.Time) >= findings.GoneBriefly) {
			continue
		}
		slices.Sort(topics)
		at := cmp.Or(lastSeen[producer], r.Time)
		gone = append(gone, findings.GoneNsqd{Name: producer.String(), At: at, Topics: topics})
	}
	slices.SortFunc(gone, func(a, b findings.GoneNsqd) int {
		return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Name, b.Name))
	})
	return gone, more
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// retirements returns the log index at which each nsqd was last drained. The result omits nsqds
// that were undrained afterwards.
func retirements(state *fsm.State) map[history.Producer]uint64 {
	drained := make(map[history.Producer]uint64)
	for _, r := range state.History(history.Filter{Kind: history.NsqdDrained}) {
		drained[r.Producer] = r.Index
	}
	for _, r := range state.History(history.Filter{Kind: history.NsqdUndrained}) {
		if r.Index >= drained[r.Producer] {
			delete(drained, r.Producer)
		}
	}
	return drained
}

// tenure summarizes the history of the latest nsqd at one address.
type tenure struct {
	hostname string
	// arrived is the index at which the nsqd first connected from this address.
	arrived uint64
	// fadingCount is the index at which the nsqd first went silent or lost a connection. The field
	// is reset to 0 when the nsqd connects again.
	fadingCount uint64
	// returned is the index of the latest reconnection that put this address back into lookups, or
	// 0.
	returned uint64
	// vacated is the value that fadingCount had just before that reconnection.
	vacated  uint64
	unlisted bool
}

// succeeds reports whether the nsqd that t describes has replaced the old nsqd. It has if it first
// connected after the old nsqd began to disconnect. A reconnection after that point counts too,
// provided that the reconnecting nsqd was absent the whole time that the old one was running.
func (t tenure) succeeds(old tenure) bool {
	return t.arrived > old.fadingCount || (t.returned > old.fadingCount && t.vacated < max(old.arrived, old.returned))
}

// identify sets the hostname of the current nsqd. A new hostname means that the address was reused.
func (t *tenure) identify(hostname string) {
	if t.hostname != "" && t.hostname != hostname {
		t.arrived = t.returned
	}
	t.hostname = hostname
}

// tenures replays the history of all nsqds.
func tenures(state *fsm.State, connected []fsm.ProducerRow) map[history.Producer]tenure {
	all := make(map[history.Producer]tenure)
	for _, r := range state.History(history.Filter{Omit: history.TopicIdle}) {
		t, known := all[r.Producer]
		switch r.Kind {
		case history.NsqdConnected, history.NsqdResumed:
			if !known {
				t.arrived = r.Index
			}
			if t.unlisted {
				t.returned = r.Index
				t.vacated = t.fadingCount
			}
			t.fadingCount = 0
			t.unlisted = false
		case history.NsqdCut, history.NsqdSilent, history.NsqdDisconnected, history.NsqdExpired:
			t.fadingCount = cmp.Or(t.fadingCount, r.Index)
			t.unlisted = r.Unlisted
			if r.Departure() {
				t.identify(r.Nsqd.Hostname)
			}
		default:
			continue
		}
		all[r.Producer] = t
	}
	for _, n := range connected {
		t := all[history.Producer(n.Producer())]
		t.identify(n.Hostname)
		all[history.Producer(n.Producer())] = t
	}
	return all
}

// movedNsqds returns the nsqds that came back at another address, as the pods of a StatefulSet do.
// An nsqd has moved if it began to disconnect, and another one with the same hostname and TCP port
// then connected. nsqds that ran at the same time do not count as replacing each other.
func movedNsqds(state *fsm.State, connected []fsm.ProducerRow) map[history.Producer]bool {
	type identity struct {
		hostname string
		port     int
	}
	all := tenures(state, connected)
	namesakes := make(map[identity][]tenure)
	for producer, t := range all {
		id := identity{t.hostname, producer.Port}
		namesakes[id] = append(namesakes[id], t)
	}
	moved := make(map[history.Producer]bool)
	for producer, t := range all {
		if t.fadingCount > 0 && t.hostname != "" && t.hostname != "localhost" {
			others := namesakes[identity{t.hostname, producer.Port}]
			moved[producer] = slices.ContainsFunc(others, func(other tenure) bool { return other.succeeds(t) })
		}
	}
	return moved
}

// renamedNsqds returns the nsqds that came back with a different broadcast address or port. An nsqd
// counts as renamed if it disconnected, and a new nsqd then connected from the same IP address. The
// new nsqd must have kept either the port or the broadcast address.
func renamedNsqds(state *fsm.State, connected []fsm.ProducerRow) map[history.Producer]bool {
	first, last := make(map[history.Producer]history.Record), make(map[history.Producer]history.Record)
	kinds := []history.Kind{history.NsqdConnected, history.NsqdDisconnected, history.NsqdCut, history.NsqdExpired}
	for _, kind := range kinds {
		for _, r := range state.History(history.Filter{Kind: kind}) {
			if known, ok := first[r.Producer]; !ok || r.Index < known.Index {
				first[r.Producer] = r
			}
			if r.Index > last[r.Producer].Index {
				last[r.Producer] = r
			}
		}
	}
	newest := make(map[string][]history.Record) // The key is the IP address of the nsqds' machine.
	for _, n := range connected {
		if r := first[history.Producer(n.Producer())]; r.Kind == history.NsqdConnected {
			host := hostaddr.HostOf(r.Address)
			newest[host] = append(newest[host], r)
		}
	}
	renamed := make(map[history.Producer]bool)
	for producer, went := range last {
		renamed[producer] = slices.ContainsFunc(newest[hostaddr.HostOf(went.Address)], func(r history.Record) bool {
			return r.Index > went.Index && (r.Producer.Address == producer.Address || r.Producer.Port == producer.Port)
		})
	}
	return renamed
}
