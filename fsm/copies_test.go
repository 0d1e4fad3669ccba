package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// A case starts with its topic. Then a letter deletes the topic through that replica, or all topics if it
// ends in "*". "+x" and "-x" are an nsqd's REGISTER and UNREGISTER of a channel, or without x of the topic.
func TestLastRemovalJoinsOnlyCopies(t *testing.T) {
	for steps, want := range map[string]string{
		"t +old a +x#ephemeral b +new c":  "t t/new(held) t/old(held)",
		"t +old a* + b* c*":               "t t/old(held)",
		"t create a +made b":              "t t/made(held)",
		"t +old a +old -old b":            "t t/old(held)",
		"t +old a +new a":                 "t t/new(held)",
		"t +old a +new a + b":             "t t/new(held)",
		"t +old a +old b +new a":          "t t/new(held)",
		"t +old a + b +old c +new a + b":  "t t/new(held)",
		"t +old a create b":               "t t/made",
		"t +old a +old delete b":          "t",
		"t +old a* +new b":                "t t/new(held)",
		"t create prune +new b":           "t t/new(held)",
		"t +old b +new - prune":           "t t/new",
		"e#ephemeral +old a b c + -":      "e#ephemeral/old(held)",
		"e#ephemeral +old - prune + -":    "",
		"e#ephemeral +old a + - +new b c": "e#ephemeral/new(held) e#ephemeral/old(held)",
	} {
		l := newTape(t)
		l.decide(RaiseFormat(MaxFormat))
		replicas := map[byte]*journal{'a': l.journal("a"), 'b': l.journal("b"), 'c': l.journal("c")}
		a := replicas['a']
		s := a.identify(nsqd("h"))
		topic, rest, _ := strings.Cut(steps, " ")
		for step := range strings.FieldsSeq(rest) {
			switch {
			case step == "create":
				a.send(CreateChannel(topic, "made"))
			case step == "delete":
				a.send(DeleteChannel(topic, "old"))
			case step == "prune":
				a.send(Prune(topic))
			case step[0] == '+':
				a.send(Register(s, topic, step[1:]))
			case step[0] == '-':
				a.send(Unregister(s, topic, step[1:]))
			case step[1:] == AllTopics:
				replicas[step[0]].send(DeleteTopic(AllTopics))
			default:
				replicas[step[0]].send(DeleteTopic(topic))
			}
		}
		for _, r := range []*Registry{l.r, restored(t, snapshot(t, l.r.State()))} {
			if got := lastRemoval(r, Name{Topic: topic}, 0); got != want {
				t.Errorf("%s: got %q, want %q", steps, got, want)
			}
		}
	}
}

func TestEarlierCopyCountsOnlyIfItIsRecent(t *testing.T) {
	for _, c := range []struct {
		gap           time.Duration
		removed, want string
	}{
		{10 * time.Second, "t old\n", "t t/old"},
		{11 * time.Second, "t old\n", "t"},
		{-time.Minute, "t old\n", "t"}, // A new leader's clock is behind.
		{time.Second, "", "t partial"},
	} {
		first := history.Record{Index: 1, Kind: history.TopicDeleted, Topic: "t", Replica: "a", Removed: c.removed}
		second := first
		second.Time, second.Replica, second.Removed = first.Time.Add(c.gap), "b", "t\n"
		l := newTape(t)
		l.r.notes.log.Add(first, second)
		if got := lastRemoval(l.r, Name{Topic: "t"}, 0); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
