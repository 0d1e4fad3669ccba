package fsm

import (
	"iter"
	"slices"
	"strings"
)

// Search selects one page of a list for the console.
type Search struct {
	// Text is a case-insensitive substring to search for. An empty string matches everything.
	Text string
	// Skip is the number of matching rows to omit, and Limit is the size of the page.
	Skip, Limit int
	// Visible reports whether the client may see a topic. If the function is nil, all topics are
	// visible.
	Visible func(topic string) bool
}

// matches reports whether the given string contains q.Text. q.Text must already be in lower case.
func (q Search) matches(text string) bool {
	return q.Text == "" || strings.Contains(strings.ToLower(text), q.Text)
}

// includesRow reports whether the row with this zero-based number is on the page.
func (q Search) includesRow(row int) bool { return row >= q.Skip && row < q.Skip+q.Limit }

// TopicRow summarizes one topic.
type TopicRow struct {
	Topic    string `json:"topic"`
	Channels int    `json:"channels"`
	// Producers is the number of producers that /lookup lists.
	Producers int `json:"producers"`
	// Hidden is the number of producers that a tombstone hides.
	Hidden int `json:"hidden"`
}

// FindTopics returns a page of topics in name order, and the total number of matches. If idle is
// true, a topic matches only if no nsqd has registered it. A search scans all names, which takes up
// to 16 ms for 100,000 topics.
func (s *State) FindTopics(q Search, idle bool) (rows []TopicRow, found int) {
	rows = []TopicRow{}
	all := q.Text == "" && q.Visible == nil && !idle
	for t := range s.searchTopics(q, idle) {
		if q.includesRow(found) {
			rows = append(rows, s.topicRow(t))
		}
		if found++; all && found >= q.Skip+q.Limit {
			return rows, s.counts.Topics
		}
	}
	return rows, found
}

// TopicRows yields all topics that FindTopics would find. It ignores q.Skip and q.Limit.
func (s *State) TopicRows(q Search, idle bool) iter.Seq[TopicRow] {
	return func(yield func(TopicRow) bool) {
		s.searchTopics(q, idle)(func(t *topic) bool { return yield(s.topicRow(t)) })
	}
}

func (s *State) searchTopics(q Search, idle bool) iter.Seq[*topic] {
	q.Text = strings.ToLower(q.Text)
	return func(yield func(*topic) bool) {
		s.topics.Scan(func(name string, t *topic) bool {
			// Check the name first, because loading the topic struct costs a cache miss.
			if !q.matches(name) || !t.isRegistered || (idle && !t.holders.empty()) {
				return true
			}
			return (q.Visible != nil && !q.Visible(name)) || yield(t)
		})
	}
}

func (s *State) topicRow(t *topic) TopicRow {
	return TopicRow{
		Topic:     t.name,
		Channels:  t.channels.len(),
		Producers: len(s.visibleSessions(t)),
		Hidden:    len(t.tombstones),
	}
}

// HasTombstone reports whether any nsqd is tombstoned on a topic.
func (s *State) HasTombstone(name string) bool {
	t, _ := s.topics.Get(name)
	return t != nil && len(t.tombstones) > 0
}

// ProducerRow is an nsqd with its sessions.
type ProducerRow struct {
	ProducerInfo
	// Active is set if at least one session is active.
	Active bool `json:"active"`
	// UnreachableSince is when the nsqd's machine last responded, in Unix milliseconds. It is 0 unless the machine
	// responds on none of the sessions.
	UnreachableSince int64 `json:"-"`
	// Drained is the reason why the nsqd was drained, or nil if it is not drained.
	Drained  *string      `json:"drained"`
	Sessions []SessionRow `json:"sessions"`
}

// SessionRow is a session of an nsqd.
type SessionRow struct {
	SessionKey `json:"-"`
	// Replica is the name of the replica that accepted the session.
	Replica string `json:"replica"`
	// From is the remote host:port.
	From string `json:"from"`
	// Hostname is the hostname that the nsqd sent in IDENTIFY.
	Hostname string `json:"-"`
	Orphan   bool   `json:"orphan"`
}

// FindProducers returns a page of nsqds in address order, and the total number of matches. The
// search covers the address, hostname, version, zone and region.
func (s *State) FindProducers(q Search) (rows []ProducerRow, found int) {
	rows = []ProducerRow{}
	matches := s.searchProducers(q)
	for i, p := range matches {
		if q.includesRow(i) {
			rows = append(rows, s.producerRow(p))
		}
	}
	return rows, len(matches)
}

// ProducerRows yields all nsqds that FindProducers would find. It ignores q.Skip and q.Limit.
func (s *State) ProducerRows(q Search) iter.Seq[ProducerRow] {
	return func(yield func(ProducerRow) bool) {
		for _, p := range s.searchProducers(q) {
			if !yield(s.producerRow(p)) {
				return
			}
		}
	}
}

// searchProducers returns all nsqds that match a search, in address order.
func (s *State) searchProducers(q Search) []*producer {
	q.Text = strings.ToLower(q.Text)
	visible := s.ProducersOf(q.Visible)
	return slices.DeleteFunc(s.producers.Items(), func(p *producer) bool {
		return (q.Visible != nil && !visible[p.key]) || (q.Text != "" && !q.matches(searchText(p.primary().info)))
	})
}

// searchText joins the fields of an nsqd that FindProducers searches.
func searchText(info ProducerInfo) string {
	return strings.Join([]string{
		info.Producer().String(), info.Node(), info.Hostname, info.Version, info.TopologyZone, info.TopologyRegion,
	}, "\n")
}

func (s *State) producerRow(p *producer) ProducerRow {
	row := ProducerRow{ProducerInfo: p.primary().info, Active: p.active(), UnreachableSince: p.unreachableSince()}
	if i, drained := findDrained(s.drained, p.key); drained {
		row.Drained = &s.drained[i].Reason
	}
	for _, o := range p.sessions {
		by, _ := s.Replica(o.key.Replica)
		row.Sessions = append(row.Sessions, SessionRow{
			SessionKey: o.key,
			Replica:    by.Name,
			From:       o.info.RemoteAddress,
			Hostname:   o.info.Hostname,
			Orphan:     o.orphan,
		})
	}
	return row
}

// ProducersOf returns the producers that have registered at least one visible topic. The callback
// decides which topics are visible. If the callback is nil, the result is nil.
func (s *State) ProducersOf(visible func(topic string) bool) map[ProducerKey]bool {
	if visible == nil {
		return nil
	}
	found := make(map[ProducerKey]bool)
	for name, t := range s.topics.Scan {
		if visible(name) {
			for _, h := range t.holders.sortedHolders() {
				found[h.cohort.producer] = true
			}
		}
	}
	return found
}
