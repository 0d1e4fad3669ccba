package fsm

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// typedResponses returns the responses that have a typed counterpart, built from the typed reads.
// The keys are those of ask.
func typedResponses(s *State, topics []string) responses {
	a := responses{
		"topics": render(map[string]any{"topics": s.TopicNames()}),
		"nodes":  render(s.NodeList()),
	}
	for _, name := range append([]string{AllTopics}, topics...) {
		a["lookup "+name] = "false "
		if result, ok := s.LookupResult(name); ok {
			a["lookup "+name] = "true " + render(result)
		}
		a["channels "+name] = render(map[string]any{"channels": s.ChannelNames(name)})
	}
	return a
}

func TestDetailsMergeSessions(t *testing.T) {
	l := newTape(t)
	a, b := l.journal("a"), l.journal("b")
	first, second := a.identify(nsqd("h1")), b.identify(nsqd("h1"))
	silent, tombstoned := a.identify(nsqd("h2")), a.identify(nsqd("h3"))
	b.send(Register(second, "t", "c"), Register(second, "t", "b"), Register(second, "u", ""))
	a.send(Register(first, "t", "c"), Register(silent, "t", ""), Register(tombstoned, "t", "c"),
		SetActive(silent, false), Tombstone("t", "h3:4151"), CreateChannel("t", "unused"))
	s := l.r.State()

	inT := Registration{Topic: "t", Channels: []string{"b", "c"}, Listed: true}
	topic, _ := s.TopicDetail("t")
	wantBody(t, []byte(render(topic)), render(TopicDetail{
		Topic:    "t",
		Channels: []string{"b", "c", "unused"},
		Producers: []TopicProducer{
			{nsqd("h1"), inT},
			{nsqd("h2"), Registration{Topic: "t", Channels: []string{}}},
			{nsqd("h3"), Registration{Topic: "t", Channels: []string{"c"}, Tombstoned: true}},
		},
	}))

	producer, _ := s.ProducerDetail(nsqd("h1").Producer())
	inU := Registration{Topic: "u", Channels: []string{}, Listed: true}
	wantBody(t, []byte(render(producer.Topics)), render([]Registration{inT, inU}))
	if len(producer.Sessions) != 2 {
		t.Errorf("sessions: %+v, want two", producer.Sessions)
	}
	wantBody(t, []byte(render(s.Producers())), render([]ProducerInfo{nsqd("h1"), nsqd("h3")}))

	if _, ok := s.TopicDetail("missing"); ok {
		t.Error("TopicDetail found a topic that does not exist")
	}
	if _, ok := s.ProducerDetail(nsqd("missing").Producer()); ok {
		t.Error("ProducerDetail found an nsqd that does not exist")
	}
}

// The channels of an ephemeral topic outlive it, but no read may take them for the topic.
func TestTopicThatOnlyHasChannels(t *testing.T) {
	const e = "e#ephemeral"
	l := newTape(t)
	a := l.journal("a")
	session := a.identify(nsqd("h"))
	a.send(Register(session, e, "c"), Unregister(session, e, ""))
	s := l.r.State()
	_, lookup := s.LookupResult(e)
	_, detail := s.TopicDetail(e)
	rows, _ := s.FindTopics(Search{Limit: 1}, false)
	if lacks := s.Lacks(Uncommitted{Topic: e}); lookup || detail || len(rows) > 0 || !lacks {
		t.Errorf("LookupResult %v, TopicDetail %v, FindTopics %v, Lacks %v", lookup, detail, rows, lacks)
	}
	s.Sizes(func(string, int, int) bool { t.Error("Sizes has the topic"); return true })
	if got := s.ModifiedSince(0); len(got) > 0 {
		t.Errorf("ModifiedSince has %q", got)
	}
}

// Each of these reads leaves out the topics, sessions and nsqds that it was not asked for.
func TestReadsSelect(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	one, idle, two := a.identify(nsqd("h1")), a.identify(nsqd("h1")), a.identify(nsqd("h2"))
	a.send(Register(one, "t", "x"), Register(two, "u", "x"), CreateChannel("t", "y"), CreateChannel("u", "y"),
		CreateChannel("t", "z"), SetActive(one, false))
	s, h2 := l.r.State(), nsqd("h2").Producer()
	visible := func(topic string) bool { return topic == "u" }
	channels, _ := s.FindChannels(Search{Limit: 9, Text: "X", Visible: visible})
	detail, _ := s.ProducerDetail(h1)
	wantStops(t, 2, s.Gaps(AllTopics))
	wantStops(t, 2, s.VisibleGaps(AllTopics, nil))
	wantStops(t, 2, s.Connections(h1, ""))
	for name, c := range map[string]struct {
		got  any
		want string
	}{
		"FindChannels":                 {channels, "[{u x 1}]"},
		"VisibleGaps":                  {slices.Collect(s.VisibleGaps(AllTopics, visible))[0].Topic, "u"},
		"MissingOn":                    {s.MissingOn(h1, "t", 1), "[y]"},
		"MissingOn another topic":      {s.MissingOn(h1, "u", 9), "[]"},
		"MissingOn an unknown topic":   {s.MissingOn(h1, "unknown", 9), "[]"},
		"Connections of a topic":       {len(slices.Collect(s.Connections(h1, "t"))), "1"},
		"TopicsOf":                     {maps.Collect(s.TopicsOf(map[ProducerKey]bool{h2: true})), "map[u:h2:4150]"},
		"Listed by a silent session":   {detail.Topics[0].Listed, "false"},
		"Holds another topic":          {s.Holds("u", h1), "false"},
		"Holds an unknown topic":       {s.Holds("unknown", h1), "false"},
		"Registered":                   {s.Registered(h1, a.key(one), "t", "x"), "true"},
		"Registered by another":        {s.Registered(h1, a.key(idle), "t", "x"), "false"},
		"Registered, unknown channel":  {s.Registered(h1, a.key(one), "t", "unknown"), "false"},
		"Registered, unknown topic":    {s.Registered(h1, a.key(one), "unknown", ""), "false"},
		"Registered, unknown producer": {s.Registered(ProducerKey{}, a.key(one), "t", ""), "false"},
	} {
		if got := fmt.Sprint(c.got); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// NodeList builds the response to /nodes at once, as a reference for State.Nodes.
func (s *State) NodeList() NodeList {
	nodes := make([]Node, 0, s.counts.Producers)
	type placement struct {
		node   int
		active sessionMask
	}
	cohorts := make(map[*cohort]placement, s.counts.Producers)
	for p := range s.producers.Scan {
		if !p.active() {
			continue
		}
		for _, o := range p.sessions {
			if o.active {
				cohorts[o.cohort] = placement{len(nodes), cohorts[o.cohort].active | o.bit()}
			}
		}
		nodes = append(nodes, Node{ProducerInfo: p.primary().info, Tombstones: []bool{}, Topics: []string{}})
	}
	for name, t := range s.topics.Scan {
		previous := -1 // A producer has several adjacent holders if it has several cohorts.
		for _, h := range t.holders.sortedHolders() {
			if at := cohorts[h.cohort]; at.active&h.sessions != 0 && at.node != previous {
				previous = at.node
				n := &nodes[at.node]
				n.Topics = append(n.Topics, name)
				n.Tombstones = append(n.Tombstones, t.tombstone(h.cohort.producer) != 0)
			}
		}
	}
	return NodeList{Producers: nodes}
}
