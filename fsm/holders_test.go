package fsm

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A producer's sessions share one holder per name, and each of them still counts on its own.
func TestSessionsShareHolders(t *testing.T) {
	l := newTape(t)
	var journals []*journal
	var sessions []uint64
	for _, id := range replicaIDs {
		j := l.journal(id)
		s := j.identify(nsqd("h"))
		j.send(Register(s, "t", "c"))
		journals, sessions = append(journals, j), append(sessions, s)
	}
	topic := l.r.topics.byName["t"]
	n, m := len(topic.holders.sortedHolders()), len(topic.channels.few[0].holders.sortedHolders())
	if n != 1 || m != 1 {
		t.Errorf("the topic has %d holders and the channel %d, want one each", n, m)
	}

	l.decide(LoseReplica("a", 1), ExpireReplica("a", 1))
	wantProducers(t, l.r, "t", "h")
	journals[1].send(CloseSession(sessions[1]))
	wantProducers(t, l.r, "t", "h")

	// The new session reuses a free slot, but must not inherit the slot's registrations.
	journals[1].identify(nsqd("h"))
	journals[2].send(CloseSession(sessions[2]))
	wantProducers(t, l.r, "t", "")
}

// This is TestAgreesWithModel for a producer with more sessions than fit into one cohort. The model
// is slow at that size, so only the end of each history is compared.
func TestSeveralCohortsAgreeWithModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := crowdedWorld(t)
		t.Repeat(w.actions())
		want := w.m.ask()
		if d := ask(w.r.State(), topicNames).diff(want); d != "" {
			t.Fatalf("state disagrees with the model: %s", d)
		}
		checkCopy(t, w.r.State(), want)
	})
}

// crowdedWorld returns a world in which one producer fills a cohort and starts a second. Sessions on
// both sides of that boundary hold the same channel.
func crowdedWorld(t *rapid.T) *world {
	const last = cohortSize + 3
	w := newWorld()
	w.maybeRaise(t)
	changes := append([]Change{OpenReplica("a")}, slices.Repeat([]Change{OpenSession(nsqd("h1"))}, last-1)...)
	for _, session := range []uint64{2, last - 2, last - 1, last} {
		changes = append(changes, Register(session, topicNames[0], channelNames[0]))
	}
	w.lives["a"] = &life{incarnation: 1, changes: changes}
	w.deliver(t, batch{Header{"a", 1, 1}, slices.Clone(changes)})
	return w
}

func TestUnionSortsAndMergesHolders(t *testing.T) {
	a, b, c := &cohort{serial: 1}, &cohort{serial: 2}, &cohort{serial: 3}
	original := []holder{{a, 0b01}, {c, 0b01}}
	set := holderSet{shared: &holderList{holders: slices.Clone(original)}}
	union := set.union([]holder{{c, 0b10}, {b, 0b01}, {b, 0b01}})
	if got, want := union.sortedHolders(), []holder{{a, 0b01}, {b, 0b01}, {c, 0b11}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if !slices.Equal(set.sortedHolders(), original) {
		t.Errorf("the original has changed to %v", set.sortedHolders())
	}
}

func TestSlotsStopWhenAsked(t *testing.T) { wantStops(t, 3, sessionMask(0b1011).slots) }
