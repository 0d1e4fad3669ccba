package shadow

import (
	"testing"
	"time"
)

var begin = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func at(poll int) time.Time { return begin.Add(time.Duration(poll) * time.Second) }

func topics(names ...string) Responses {
	a := Responses{}
	for _, name := range names {
		a[Fact{Path: "/topics", Topic: name}] = true
	}
	return a
}

func TestTransientDifferencesDoNotCount(t *testing.T) {
	var c Comparison
	for poll, cluster := range []Responses{topics("a"), topics("a"), topics("a", "b"),
		topics("a", "b", "c"), topics("a", "b")} {
		if begun, over := c.Add(topics("a", "b"), cluster, at(poll)); len(begun)+len(over) > 0 {
			t.Errorf("poll %d: %v and %v", poll, begun, over)
		}
		if undecided := poll != 2 && poll != 4; c.Undecided() != undecided {
			t.Errorf("poll %d: undecided is %v", poll, !undecided)
		}
	}
	if all := c.Differences(); len(all) != 0 || c.Polls != 5 {
		t.Errorf("%v after %d polls", all, c.Polls)
	}
}

func TestPersistentDifferencesCount(t *testing.T) {
	var c Comparison
	missing := Difference{Fact{Path: "/topics", Topic: "b"}, Nsqlookupd, at(1), time.Time{}}
	extra := Difference{Fact{Path: "/topics", Topic: "c"}, Raftlookupd, at(3), time.Time{}}
	for poll := range 7 {
		cluster := topics("a", "b")
		if poll >= 1 && poll < 4 {
			cluster = topics("a")
		}
		if poll >= 3 {
			cluster.Unite(topics("c"))
		}
		begun, over := c.Add(topics("a", "b"), cluster, at(poll))
		if poll == 3 != (len(begun) == 1 && begun[0] == missing) ||
			poll == 5 != (len(begun) == 1 && begun[0] == extra) {
			t.Errorf("poll %d: begun %v", poll, begun)
		}
		if poll == 4 != (len(over) == 1 && over[0].Fact == missing.Fact && over[0].Until.Equal(at(4))) {
			t.Errorf("poll %d: over %v", poll, over)
		}
	}
	all := c.Differences()
	if len(all) != 2 || all[0].Fact != missing.Fact || all[0].Until.IsZero() || all[1] != extra {
		t.Errorf("%v", all)
	}
}

// A difference found by the last poll counts, because no later poll can show that it was transient.
func TestUndecidedDifferencesCountAtTheEnd(t *testing.T) {
	var c Comparison
	c.Add(topics("a"), topics(), at(0))
	if all := c.Differences(); !c.Undecided() || len(all) != 1 {
		t.Errorf("%v", all)
	}
}

func TestConclusive(t *testing.T) {
	for _, c := range []struct {
		polls, unresponsive int
		want                bool
	}{{0, 0, false}, {1, 0, true}, {98, 1, false}, {99, 1, true}, {0, 5, false}} {
		if got := (&Comparison{Polls: c.polls, FailedPolls: c.unresponsive}).Conclusive(); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// A tombstone starts and expires at different times on the two sides.
func TestTombstonesAreNotCompared(t *testing.T) {
	listed := Fact{Path: "/lookup", Topic: "t", Nsqd: "n1:4151", Detail: "version 1.3.0"}
	hidden := Fact{Path: "/nodes", Topic: "t", Nsqd: "n1:4151", Detail: Tombstoned}
	other := Fact{Path: "/lookup", Topic: "u", Nsqd: "n1:4151", Detail: "version 1.3.0"}
	var c Comparison
	c.Add(Responses{listed: true, other: true}, Responses{hidden: true}, at(0))
	c.Add(Responses{hidden: true}, Responses{listed: true}, at(1))
	if c.Undecided() {
		t.Error(c.Differences())
	}
	c.Add(Responses{hidden: true, other: true}, Responses{listed: true}, at(2))
	if all := c.Differences(); len(all) != 1 ||
		all[0].String() != "nsqd n1:4151 of topic u in /lookup (version 1.3.0)" {
		t.Error(all)
	}
}

func TestStaleEphemeralNamesAreNotCompared(t *testing.T) {
	for fact, counts := range map[Fact]bool{
		{Path: "/topics", Topic: "t#ephemeral"}:                  false,
		{Path: "/lookup", Topic: "t#ephemeral", Channel: "c"}:    false,
		{Path: "/lookup", Topic: "t", Channel: "c#ephemeral"}:    false,
		{Path: "/lookup", Topic: "t", Channel: "c"}:              true,
		{Path: "/lookup", Topic: "t#ephemeral", Nsqd: "n1:4151"}: true,
		{Path: "/nodes", Topic: "t#ephemeral", Nsqd: "n1:4151"}:  true,
	} {
		var c Comparison
		if c.Add(Responses{fact: true}, nil, at(0)); c.Undecided() != counts {
			t.Errorf("only nsqlookupd has %s: %v", fact, c.Differences())
		}
		if c.Add(nil, Responses{fact: true}, at(1)); !c.Undecided() {
			t.Errorf("only the cluster has %s, which was ignored", fact)
		}
	}
}

func TestKeptEphemeralTopicIsNotCompared(t *testing.T) {
	const topic = "t#ephemeral"
	listing := func(topic string, channels ...string) Responses {
		facts := Responses{{Path: "/topics", Topic: topic}: true}
		for _, channel := range channels {
			facts[Fact{Path: "/channels", Topic: topic, Channel: channel}] = true
			facts[Fact{Path: "/lookup", Topic: topic, Channel: channel}] = true
		}
		return facts
	}
	nsqd := Responses{{Path: "/lookup", Topic: topic, Nsqd: "n1:4151"}: true}
	inUse := listing(topic, "a", "b")
	inUse.Unite(nsqd)
	for name, test := range map[string]struct {
		nsqlookupds, cluster Responses
		differs              bool
	}{
		"kept":                       {nil, listing(topic, "a", "b"), false},
		"one durable channel":        {nil, listing(topic, "a", "b#ephemeral"), false},
		"no durable channel":         {nil, listing(topic, "b#ephemeral"), true},
		"a durable topic":            {nil, listing("t", "a", "b"), true},
		"in use":                     {nsqd, inUse, true},
		"the cluster lacks its nsqd": {inUse, listing(topic, "a", "b"), true},
	} {
		var c Comparison
		if c.Add(test.nsqlookupds, test.cluster, at(0)); c.Undecided() != test.differs {
			t.Errorf("%s: the differences are %v", name, c.Differences())
		}
	}
}
