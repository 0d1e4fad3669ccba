package fsm

import "strings"

// Search chooses one page of a listing for people.
type Search struct {
	Text        string // a part of what is looked for, in any case; "" for all
	Skip, Limit int    // how many rows to leave out, and how many to return after them
	// Visible reports whether the reader may see a topic; nil if all.
	Visible func(topic string) bool
}

// matches reports whether a text has q.Text, which must be in lower case.
func (q Search) matches(text string) bool {
	return q.Text == "" || strings.Contains(strings.ToLower(text), q.Text)
}

// has reports whether the page has the row with that number; the first one is 0.
func (q Search) has(row int) bool { return row >= q.Skip && row < q.Skip+q.Limit }

// TopicRow says how much a topic has.
type TopicRow struct {
	Topic     string `json:"topic"`
	Channels  int    `json:"channels"`
	Producers int    `json:"producers"` // that a lookup lists
	Hidden    int    `json:"hidden"`    // producers with a tombstone
}

// FindTopics returns a page of the topics, by name, and how many match in all. With idle it finds
// only those that no nsqd has. A search reads the name of every topic, which takes up to 16 ms for
// 100,000.
func (s *State) FindTopics(q Search, idle bool) (rows []TopicRow, found int) {
	rows, q.Text = []TopicRow{}, strings.ToLower(q.Text)
	all := q.Text == "" && q.Visible == nil && !idle
	s.topics.Scan(func(name string, t *topic) bool {
		// The name comes first, because to read the topic itself takes longer.
		if !q.matches(name) || !t.registered || idle && len(t.holders) > 0 || q.Visible != nil && !q.Visible(name) {
			return true
		}
		if q.has(found) {
			rows = append(rows, TopicRow{
				Topic:     name,
				Channels:  len(t.channels),
				Producers: len(s.visible(t)),
				Hidden:    len(t.tombstones),
			})
		}
		found++
		return !all || found < q.Skip+q.Limit
	})
	if all {
		found = s.counts.Topics
	}
	return rows, found
}

// ProducerRow is an nsqd with its sessions.
type ProducerRow struct {
	ProducerInfo
	Active   bool         `json:"active"`  // lookups list it
	Drained  *string      `json:"drained"` // the reason, or nil if it is not drained
	Sessions []SessionRow `json:"sessions"`
}

// SessionRow is a session of an nsqd.
type SessionRow struct {
	SessionKey `json:"-"`
	Replica    string `json:"replica"` // name of the replica that has accepted it
	From       string `json:"from"`    // host:port
	Hostname   string `json:"-"`       // of the nsqd's machine
	Orphan     bool   `json:"orphan"`
}

// FindProducers returns a page of the nsqds, by address, and how many match in all. The text may be
// a part of their address, host name, version, zone or region.
func (s *State) FindProducers(q Search) (rows []ProducerRow, found int) {
	rows, q.Text = []ProducerRow{}, strings.ToLower(q.Text)
	visible := s.ProducersOf(q.Visible)
	s.producers.Scan(func(p *producer) bool {
		info := p.primary().info
		if q.Visible != nil && !visible[p.key] || q.Text != "" && !q.matches(strings.Join(
			[]string{p.key.String(), info.node(), info.Hostname, info.Version, info.TopologyZone, info.TopologyRegion},
			"\n")) {
			return true
		}
		if q.has(found) {
			rows = append(rows, s.producerRow(p))
		}
		found++
		return true
	})
	return rows, found
}

func (s *State) producerRow(p *producer) ProducerRow {
	row := ProducerRow{ProducerInfo: p.primary().info, Active: p.active()}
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

// ProducersOf returns the producers that have one of the visible topics. It returns nil if all topics are visible.
func (s *State) ProducersOf(visible func(topic string) bool) map[ProducerKey]bool {
	if visible == nil {
		return nil
	}
	found := make(map[ProducerKey]bool)
	s.topics.Scan(func(name string, t *topic) bool {
		if visible(name) {
			for _, h := range t.holders {
				found[h.session.producer] = true
			}
		}
		return true
	})
	return found
}
