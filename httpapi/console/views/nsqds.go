package views

import (
	"maps"
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

const maxSessions = 100

// nsqdEntry holds just enough of an nsqd to filter and count it. Only the entries on the requested
// page are converted to Nsqd values.
type nsqdEntry struct {
	key      fsm.ProducerKey
	httpPort int
	state    NsqdState
	drained  bool
	offline  bool
}

func (b *builder) nsqdList() *NsqdList {
	nsqds := b.findNsqds(b.text)
	counts := countNsqds(nsqds)
	nsqds = slices.DeleteFunc(nsqds, func(n nsqdEntry) bool { return !n.passes(b.filter) })
	if b.order == (order{}) {
		return &NsqdList{Counts: counts, Nsqds: b.describeNsqds(pageOf(nsqds, b.from, fullPage))}
	}
	all := b.describeNsqds(Page[nsqdEntry]{Rows: nsqds}).Rows
	return &NsqdList{Counts: counts, Nsqds: pageOf(nsqdColumns.sorted(all, b.order), b.from, fullPage)}
}

func (n nsqdEntry) passes(f filter) bool {
	switch f {
	case filterOnline:
		return n.state == Online
	case filterImpaired:
		return n.state == Inactive || n.state == Interrupted
	case filterDrained:
		return n.drained
	case filterGone:
		return n.state == Gone
	case filterOffline:
		return n.offline
	case filterFormer:
		return n.state == Gone && !n.offline
	}
	return true
}

func countNsqds(nsqds []nsqdEntry) NsqdCounts {
	count := func(f filter) (found int) {
		for _, n := range nsqds {
			if n.passes(f) {
				found++
			}
		}
		return found
	}
	return NsqdCounts{
		All:      len(nsqds),
		Online:   count(filterOnline),
		Impaired: count(filterImpaired),
		Drained:  count(filterDrained),
		Gone:     count(filterGone),
		Offline:  count(filterOffline),
	}
}

// findNsqds returns the nsqds that match the search text, which must be in lower case. The nsqds in
// the registry come first, sorted by address.
func (b *builder) findNsqds(text string) []nsqdEntry {
	present, gone := b.State.ProducerSummaries(fsm.Search{Text: text, Visible: b.Visible}), b.goneKeys()
	nsqds := make([]nsqdEntry, 0, len(present)+len(gone))
	for _, p := range present {
		if p.Live && len(b.down) > 0 {
			row, _ := b.State.Producer(p.Key)
			p.Live = slices.ContainsFunc(row.Sessions, b.isConnected)
		}
		nsqds = append(nsqds, nsqdEntry{
			key:      p.Key,
			httpPort: p.HTTPPort,
			state:    stateOf(p.Active, p.Live),
			drained:  p.Drained,
		})
	}
	search := Query{text: text}
	for _, key := range gone {
		n := b.goneNsqd(key)
		httpAddress := fsm.ProducerKey{Address: key.Address, Port: n.HTTPPort}
		if search.matches(n.Name, httpAddress.String(), n.Hostname) {
			nsqds = append(nsqds, nsqdEntry{
				key:      key,
				httpPort: n.HTTPPort,
				state:    Gone,
				drained:  n.Drain != nil && !n.Drain.Retired,
				offline:  n.Offline,
			})
		}
	}
	return nsqds
}

// isConnected reports whether a session's connection is open, as far as this replica can tell.
func (b *builder) isConnected(s fsm.SessionRow) bool {
	return !s.Orphan && !b.down[s.SessionKey.Replica]
}

// stateOf returns the state of an nsqd in the registry. hasActive is true if the nsqd has an active
// session, and hasLive is true if it has a session that is not an orphan.
func stateOf(hasActive, hasLive bool) NsqdState {
	switch {
	case !hasActive:
		return Inactive
	case !hasLive:
		return Interrupted
	}
	return Online
}

func (b *builder) presentNsqd(row *fsm.ProducerRow) Nsqd {
	key := row.Producer()
	n := Nsqd{
		Name:     key.String(),
		Hostname: row.Hostname,
		HTTPPort: row.HTTPPort,
		Version:  row.Version,
		Zone:     row.TopologyZone,
		Region:   row.TopologyRegion,
		Replicas: make([]string, 0, len(row.Sessions)),
	}
	for _, s := range row.Sessions {
		if b.isConnected(s) {
			n.Replicas = withName(n.Replicas, s.Replica)
		}
	}
	past := b.past().eventsOf(key)
	switch n.State = stateOf(row.Active, len(n.Replicas) > 0); n.State {
	case Inactive:
		n.Cause = past.silent
	case Interrupted:
		// Use the NsqdCut event as the cause only if it is not older than the nsqd's last
		// connection. An older event belongs to an earlier interruption. The current interruption
		// may have no event, because none is recorded when the nsqd's replica fails.
		if newer(past.connected, past.cut) == past.cut {
			n.Cause = past.cut
		}
	default:
		n.Cause = past.connected
	}
	if row.Drained != nil {
		n.Drain = &Drain{Reason: *row.Drained, Cause: past.drain}
	}
	return n
}

// goneKeys returns the nsqds that have left the registry but are still drained or still appear in
// the history. The most recent departure comes first. A client that is restricted to some topics
// gets an empty result.
func (b *builder) goneKeys() []fsm.ProducerKey {
	if b.Visible != nil {
		return nil
	}
	var keys []fsm.ProducerKey
	for _, e := range b.past().events {
		if key := fsm.ProducerKey(e.Producer); e.Departure() && b.past().eventsOf(key).departed == e {
			keys = append(keys, key)
		}
	}
	// The history may have evicted the departure of an nsqd that is drained or offline.
	var others []fsm.ProducerKey
	for _, d := range b.State.Drained() {
		others = append(others, d.Producer)
	}
	for _, name := range slices.Sorted(maps.Keys(b.offline)) {
		var p history.Producer
		if p.UnmarshalText([]byte(name)) == nil && !slices.Contains(others, fsm.ProducerKey(p)) {
			others = append(others, fsm.ProducerKey(p))
		}
	}
	for _, key := range others {
		if b.past().eventsOf(key).departed == nil {
			keys = append(keys, key)
		}
	}
	return slices.DeleteFunc(keys, b.State.HasSession)
}

func (b *builder) goneNsqd(key fsm.ProducerKey) Nsqd {
	past := b.past().eventsOf(key)
	n := Nsqd{Name: key.String(), State: Gone, Cause: past.departed, Replicas: []string{}}
	n.Offline = b.offline[n.Name]
	if past.departed != nil {
		n.Hostname = past.departed.Nsqd.Hostname
		n.HTTPPort = past.departed.Nsqd.HTTPPort
		// If an nsqd was drained after it left, the drain may be recorded only in the history.
		if past.drain.isAfter(past.departed.Index) && past.drain.Kind == history.NsqdDrained {
			n.Drain = &Drain{Cause: past.drain, Retired: true}
		}
	}
	if reason, drained := b.State.DrainReason(key); drained {
		n.Drain = &Drain{Reason: reason, Cause: past.drain}
	}
	return n
}

// describeNsqds converts the entries of a page to Nsqd values. This requires one scan of all
// topics.
func (b *builder) describeNsqds(page Page[nsqdEntry]) Page[Nsqd] {
	present := make(map[fsm.ProducerKey]bool)
	for _, n := range page.Rows {
		if n.state != Gone {
			present[n.key] = true
		}
	}
	topics := b.topicCountsOf(present)
	return mapPage(page, func(entry nsqdEntry) Nsqd {
		row, found := b.State.Producer(entry.key)
		if !found {
			return b.goneNsqd(entry.key)
		}
		n := b.presentNsqd(&row)
		n.Topics = topics[entry.key]
		return n
	})
}

// topicCountsOf returns how many topics that the client may read each of the given nsqds holds.
func (b *builder) topicCountsOf(nsqds map[fsm.ProducerKey]bool) map[fsm.ProducerKey]int {
	topics := make(map[fsm.ProducerKey]int)
	for topic, key := range b.State.TopicsOf(nsqds) {
		if b.mayRead(topic) {
			topics[key]++
		}
	}
	return topics
}

// resolveNsqd returns the key of the nsqd with the given broadcast address and TCP or HTTP port. If
// no nsqd has that HTTP port, the port is treated as a TCP port. A name without a port yields the
// zero key.
func (b *builder) resolveNsqd(name string) fsm.ProducerKey {
	var parsed history.Producer
	if parsed.UnmarshalText([]byte(name)) != nil || parsed == (history.Producer{}) {
		return fsm.ProducerKey{}
	}
	key := fsm.ProducerKey(parsed)
	if b.State.HasSession(key) || b.past().nsqds[key] != nil {
		return key
	}
	for _, n := range b.findNsqds("") {
		if n.key.Address == key.Address && n.httpPort == key.Port {
			return n.key
		}
	}
	return key
}

func (b *builder) nsqdDetail() *NsqdDetail {
	key := b.resolveNsqd(b.nsqd)
	held, present := b.State.Producer(key)
	topics := b.topicCountsOf(map[fsm.ProducerKey]bool{key: true})[key]
	detail := &NsqdDetail{
		Sessions: []Session{},
		Topics:   b.topicsOfNsqd(key),
		History: b.findEvents(0, shortPage, order{}, func(e *Event) bool {
			return fsm.ProducerKey(e.Producer) == key && key != fsm.ProducerKey{}
		}),
	}
	switch {
	case !present && slices.Contains(b.goneKeys(), key):
		detail.Nsqd = new(b.goneNsqd(key))
	case present && (b.Visible == nil || topics > 0):
		detail.Nsqd = new(b.presentNsqd(&held))
		detail.Nsqd.Topics = topics
		for _, s := range held.Sessions[:min(len(held.Sessions), maxSessions)] {
			detail.Sessions = append(detail.Sessions, Session{
				Replica:       s.Replica,
				RemoteAddress: s.From,
				Orphan:        !b.isConnected(s),
				LastContact:   b.Replica.LastUpdate(s.SessionKey),
			})
		}
	}
	return detail
}
