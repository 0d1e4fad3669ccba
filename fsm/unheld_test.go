package fsm

import (
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

func wantVacant(t *testing.T, r *Registry, want ...Name) []Vacancy {
	t.Helper()
	vacancies := slices.Collect(r.State().Vacancies)
	var got []Name
	for _, v := range vacancies {
		got = append(got, v.Name)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("vacant: %v, want %v", got, want)
	}
	return vacancies
}

func TestVacanciesAreEphemeralNamesWithoutHolders(t *testing.T) {
	l := newTape(t)
	a, b := l.journal("a"), l.journal("b")
	s1, s2 := a.identify(nsqd("h1")), b.identify(nsqd("h2"))
	a.send(Register(s1, "e#ephemeral", "c"), Register(s1, "t", "x#ephemeral"), Register(s1, "t", "c"))
	b.send(Register(s2, "t", "x#ephemeral"))
	wantVacant(t, l.r)

	b.restart() // The session of h2 becomes an orphan, which still holds its channel.
	a.send(CloseSession(s1))
	wantVacant(t, l.r, Name{Topic: "e#ephemeral"})

	l.decide(ExpireReplica("b", 1))
	wantVacant(t, l.r, Name{Topic: "e#ephemeral"}, Name{"t", "x#ephemeral"})
	wantVacant(t, restored(t, snapshot(t, l.r.State())), Name{Topic: "e#ephemeral"}, Name{"t", "x#ephemeral"})
}

func TestUnregisteredEphemeralTopicIsVacantUntilItsChannelsArePruned(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	s := a.identify(nsqd("h"))
	a.send(Register(s, "e#ephemeral", "c"), Unregister(s, "e#ephemeral", ""))
	wantVacant(t, l.r, Name{Topic: "e#ephemeral"})
	a.send(Prune("e#ephemeral"))
	wantVacant(t, l.r)
	wantCounts(t, l.r, Counts{Producers: 1, Sessions: 1})
}

func TestVacancyChangesOnlyWhenItIsInterrupted(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	names := []Name{{Topic: "e#ephemeral"}, {"e#ephemeral", "x#ephemeral"}}
	create := CreateChannel("e#ephemeral", "x#ephemeral")
	a.send(create)
	before := wantVacant(t, l.r, names...)

	a.send(CreateChannel("e#ephemeral", "other"), DeleteChannel("e#ephemeral", "other"))
	if after := wantVacant(t, l.r, names...); !slices.Equal(after, before) {
		t.Errorf("an unrelated change turned %v into %v", before, after)
	}

	s := a.identify(nsqd("h"))
	for _, interruption := range [][]Change{
		{Register(s, "e#ephemeral", "x#ephemeral"), CloseSession(s)},
		{DeleteTopic("e#ephemeral"), create},
	} {
		a.send(interruption...)
		after := wantVacant(t, l.r, names...)
		if after[0] == before[0] || after[1] == before[1] {
			t.Errorf("after %v: %v continues %v", interruption, after, before)
		}
		before = after
	}
}

func TestWhatAnOperatorCreatedIsNotVacant(t *testing.T) {
	const e = "e#ephemeral"
	operator := Requester{Address: "10.0.0.9"}
	l := newTape(t)
	l.decide(RaiseFormat(MaxFormat))
	a := l.journal("a")
	want := func(names ...Name) {
		t.Helper()
		wantVacant(t, l.r, names...)
		wantVacant(t, restored(t, snapshot(t, l.r.State())), names...)
	}
	a.send(CreateChannel(e, "billing").AskedBy(operator), CreateTopic("bare#ephemeral").AskedBy(operator),
		CreateChannel("t", "x#ephemeral").AskedBy(operator))
	want()

	s := a.identify(nsqd("h"))
	a.send(Register(s, e, "billing"), Register(s, e, "tail"), Register(s, e, "late"),
		Register(s, "bare#ephemeral", ""), Register(s, "t", "x#ephemeral"))
	a.send(CreateChannel(e, "late").AskedBy(operator), CreateChannel("t", "x#ephemeral").AskedBy(operator),
		CloseSession(s))
	want(Name{Topic: "bare#ephemeral"}, Name{e, "tail"}, Name{"t", "x#ephemeral"})

	a.send(Prune("bare#ephemeral"), DeleteTopic("t"), DeleteChannel(e, "billing"), DeleteChannel(e, "late"))
	want(Name{Topic: e})

	a.send(CreateTopic("migrated#ephemeral")) // No client has asked for it.
	want(Name{Topic: e}, Name{Topic: "migrated#ephemeral"})
}

// The snapshots of earlier releases do not say what is spared.
func TestSparedChannelsAreGuessedFromTheHistory(t *testing.T) {
	l := newTape(t)
	l.decide(RaiseFormat(MaxFormat))
	a := l.journal("a")
	s := a.identify(nsqd("h"))
	a.send(CreateChannel("declared#ephemeral", "c"), Register(s, "left#ephemeral", "c"), CloseSession(s))
	for _, c := range []struct {
		records []history.Record
		want    []Name
	}{
		{l.r.State().History(history.Filter{}), []Name{{Topic: "left#ephemeral"}}},
		{nil, nil},
	} {
		r := restored(t, snapshot(t, l.r.State()))
		r.spared.Clear()
		r.annotate(c.records)
		r.latestState.Store(r.buildState(r.Head(), nil))
		wantVacant(t, r, c.want...)
	}
}

func TestUnheldChannels(t *testing.T) {
	l := newTape(t)
	a := l.journal("a")
	want := func(names ...Name) {
		t.Helper()
		if got := slices.Collect(l.r.State().UnheldChannels); !slices.Equal(got, names) {
			t.Fatalf("unheld: %v, want %v", got, names)
		}
	}
	s1, s2 := a.identify(nsqd("h1")), a.identify(nsqd("h2"))
	a.send(Register(s1, "t", "c"), Register(s2, "t", "c"), Register(s2, "t", "d"))
	a.send(CreateChannel("declared", "c"), CreateChannel("t", "x#ephemeral"))
	want()
	a.send(Unregister(s1, "t", "c"))
	want()
	a.send(Unregister(s2, "t", "c"))
	want(Name{"t", "c"})
	a.send(CloseSession(s2))
	want(Name{"t", "c"}, Name{"t", "d"})
	a.send(CloseSession(s1))
	want()
}
