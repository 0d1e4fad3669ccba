package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
)

func TestDebt(t *testing.T) {
	j := currentJournal(t)
	a, b := j.identify(nsqd("a")), j.identify(nsqd("b"))
	j.send(Register(a, "t", "has"), Register(b, "t", "early"), Register(b, "t", "again"),
		Register(b, "t", "tail#ephemeral"), Register(b, "t", "droppedHere"), Unregister(a, "t", "droppedHere"),
		declare("t", "retired"), Unregister(b, "t", "retired"))
	c := j.identify(nsqd("c"))
	j.send(declare("t", "suspended"), Register(c, "t", "suspended"), Unregister(b, "t", "suspended"))
	lackedAt := j.index
	j.send(Register(b, "t", "middle"))
	seenAt := j.index
	j.send(Register(b, "t", "late"), declare("t", "declared"), DeleteChannel("t", "again"), Register(b, "t", "again"))
	arrival := Arrival{LackedAt: lackedAt, SeenAt: seenAt}
	for name, c := range map[string]struct {
		arrival Arrival
		want    string
	}{
		"old":       {Arrival{}, "[declared] [] [again early late middle suspended]"},
		"undecided": {arrival, "[declared early suspended] [middle] [again late]"},
		"refuted":   {arrival.Refuted(), "[declared early suspended] [] [again late middle]"},
		"confirmed": {arrival.Confirmed(), "[declared early middle suspended] [] [again late]"},
	} {
		for _, state := range []*State{j.r.State(), restored(t, snapshot(t, j.r.State())).State()} {
			d := state.Debt(nsqd("a").Producer(), "t", c.arrival, nil)
			if got := fmt.Sprint(d.Owed, d.IfNew, d.Unclaimed); got != c.want || d.DeclaredMillis == 0 {
				t.Errorf("%s: %s, declared at %d; want %s", name, got, d.DeclaredMillis, c.want)
			}
			if len(d.Blockers()) != len(d.IfNew)+len(d.Unclaimed) {
				t.Errorf("%s: the blockers are %v", name, d.Blockers())
			}
		}
	}
	pause := NewPause("id", "t", nsqd("a"))
	pause.Index = lackedAt
	if got := fmt.Sprint(j.r.State().OwedTo(pause)); got != "[declared early has suspended]" {
		t.Errorf("a pause is owed %s", got)
	}
}

func TestWhoMayBeOwedADeclaredChannel(t *testing.T) {
	j := currentJournal(t)
	whole, lacking := j.identify(nsqd("whole")), j.identify(nsqd("lacking"))
	dead, returned := j.identify(nsqd("empty")), j.identify(nsqd("empty"))
	j.send(declare("t", "c"), Register(whole, "t", "c"), Register(lacking, "t", "local"), Register(dead, "t", "c"),
		Register(returned, "t", ""), declare("suspended", "c"), Register(lacking, "suspended", ""),
		Register(whole, "suspended", ""), Unregister(whole, "suspended", "c"))
	for name, want := range map[string]string{AllTopics: "[t empty t lacking]", "suspended": "[]", "none": "[]"} {
		var got []string
		for topic, k := range j.r.State().MayBeOwed(name) {
			got = append(got, topic, k.Address)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: %v, want %s", name, got, want)
		}
	}
}

// The nsqd a mentions the topic orders without a channel, on a connection that has had no PING.
func TestWhenATopicIsNew(t *testing.T) {
	const (
		old      = "old"
		proven   = "new"
		possible = "new if the nsqd shows it"
		overlaps = "new if the nsqd shows it, and has started since"
	)
	otherMachine := nsqd("a")
	otherMachine.Hostname = "other"
	type step = func(j *journal)
	lifeOf := func(info ProducerInfo, topic, channel string, ends ...func(uint64) Change) step {
		return func(j *journal) {
			s := j.identify(info)
			j.send(Register(s, topic, channel))
			for _, end := range ends {
				j.send(end(s))
			}
		}
	}
	without := func(ends ...func(uint64) Change) step { return lifeOf(nsqd("a"), "other", "", ends...) }
	bare := func(ends ...func(uint64) Change) step { return lifeOf(nsqd("a"), "orders", "", ends...) }
	served := func(ends ...func(uint64) Change) step { return lifeOf(nsqd("a"), "orders", "audit", ends...) }
	expire := func(j *journal) { j.decide(ExpireOrphans(j.r.State().Orphans()[0])) }
	for name, c := range map[string]struct {
		steps []step
		want  string
	}{
		"never seen":               {nil, possible},
		"still registering":        {[]step{without()}, possible},
		"connected":                {[]step{without(Settle)}, proven},
		"connected with it":        {[]step{bare()}, old},
		"connected with a channel": {[]step{served(Settle)}, overlaps},
		"orphaned":                 {[]step{without(Settle, Detach)}, proven},
		"orphaned with it":         {[]step{bare(Settle, Detach)}, old},
		"left":                     {[]step{without(Settle, CloseSession)}, proven},
		"left with it":             {[]step{bare(Settle, CloseSession)}, old},
		"left with a channel":      {[]step{served(Settle, CloseSession)}, possible},
		"left too early":           {[]step{without(CloseSession)}, possible},
		"expired with it":          {[]step{bare(Settle, Detach), expire}, old},
		"expired with a channel":   {[]step{served(Settle, Detach), expire}, possible},
		"another's orphan":         {[]step{lifeOf(otherMachine, "other", "", Settle, Detach)}, possible},
		"another's bare topic":     {[]step{lifeOf(otherMachine, "orders", "", Settle, Detach)}, possible},
		"another has left":         {[]step{lifeOf(otherMachine, "orders", "", Settle, CloseSession)}, possible},

		"left with only an ephemeral channel": {[]step{lifeOf(nsqd("a"), "orders", "e#ephemeral", CloseSession)}, old},
		"left with it, then failed to return": {[]step{bare(Settle, CloseSession), without(CloseSession)}, old},
		"left with it, then without":          {[]step{bare(CloseSession), without(Settle, CloseSession)}, proven},
		"left with it, then with a channel":   {[]step{bare(CloseSession), served(CloseSession)}, possible},
		"left with a channel, then without":   {[]step{served(Settle, CloseSession), bare(CloseSession)}, old},
		"left with it beside a new session":   {[]step{without(), bare(CloseSession)}, old},
		"left with it beside an orphan":       {[]step{without(Settle, Detach), bare(CloseSession)}, old},
		"an older orphan expires without it":  {[]step{without(Settle, Detach), bare(CloseSession), expire}, old},
		"an older orphan expires with one":    {[]step{served(Settle, Detach), bare(CloseSession), expire}, old},
		"it lacked it, then had a channel":    {[]step{without(Settle, Detach), served(CloseSession)}, possible},
		"it lacked it, and now has a channel": {[]step{without(Settle, Detach), served()}, overlaps},
	} {
		for _, reloads := range []bool{false, true} {
			j := currentJournal(t)
			j.send(CreateChannel("orders", "audit"))
			for _, step := range c.steps {
				if step(j); reloads {
					j.reload()
				}
			}
			j.identify(nsqd("a"))
			m := Mention{Nsqd: nsqd("a"), Topic: "orders"}
			f, got := j.r.Forecast(m), old
			switch {
			case f.Arrival.LackedAt > 0:
				got = proven
			case f.Arrival.Overlaps:
				got = overlaps
			case f.Arrival.SeenAt > 0:
				got = possible
			}
			if got != c.want || f.MayBeOwed != (got != old) || f != j.r.State().Forecast(m) {
				t.Errorf("%s, snapshots %t: %s (%+v), want %s", name, reloads, got, f, c.want)
			}
			if m.IsSettled = true; j.r.Forecast(m).Arrival != (Arrival{LackedAt: j.index}) {
				t.Errorf("%s: after a PING, the forecast is %+v", name, j.r.Forecast(m))
			}
		}
	}
}

// A snapshot of 1.5.0 does not say which topics had channels, so none of them may be taken for new.
func TestTopicsFromAnEarlierSnapshotCountAsBare(t *testing.T) {
	j := currentJournal(t)
	s := j.identify(nsqd("a"))
	j.send(Register(s, "orders", "audit"), Settle(s), CloseSession(s))
	r := restored(t, snapshotWithoutFacts(t, j.r.State()))
	if f := r.Forecast(Mention{Nsqd: nsqd("a"), Topic: "orders"}); f != (Forecast{}) {
		t.Errorf("the forecast is %+v", f)
	}
}

func TestOldestNsqdsAreForgotten(t *testing.T) {
	j := currentJournal(t)
	for i := range maxLastNsqds + 1 {
		s := j.identify(nsqd(strconv.Itoa(i)))
		j.send(Settle(s), CloseSession(s))
	}
	if j.r.lastTopics.of(nsqd("0")) != nil || len(j.r.lastTopics) != maxLastNsqds {
		t.Errorf("%d nsqds are remembered, or the first is", len(j.r.lastTopics))
	}
	large := &lastTopics{nsqd: nsqd("large").Producer(), index: j.index + 1}
	for i := range uint32(maxLastTopics) {
		large.hashes = append(large.hashes, i)
	}
	j.r.putLastTopics(large)
	j.r.putLastTopics(&lastTopics{nsqd: nsqd("small").Producer(), index: j.index + 2, hashes: []uint32{1}})
	if len(j.r.lastTopics) != 1 || !slices.Equal(j.r.lastTopics[0].hashes, []uint32{1}) {
		t.Errorf("%d nsqds are remembered beyond the limit of topics", len(j.r.lastTopics))
	}
}
