package report

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func TestGapsAreStuckOnlyWithoutProgress(t *testing.T) {
	// Scans are 2 s apart. Each names its gaps as topic:channels, and the topic b is bare.
	for name, c := range map[string]struct{ scans, want string }{
		"it has lasted":             {"t:a t:a t:a t:a t:a t:a", "t"},
		"not yet":                   {"t:a t:a t:a t:a t:a", ""},
		"the queue advances":        {"t:a,u:a t:a,u:a t:a,u:a t:a,u:a t:a,u:a t:a", ""},
		"it has stopped":            {"t:a,u:a t:a,u:a t:a,u:a t:a t:a t:a", "t"},
		"only younger gaps close":   {"t:a t:a,u:a t:a t:a,u:a t:a,u:a t:a", "t"},
		"it lacks other channels":   {"t:a t:a t:a t:b t:b t:b", ""},
		"it lacks further channels": {"t:a t:a t:a t:ab t:ab t:ab", "t"},
		"so does a bare topic":      {"b:a b:a b:a b:ab b:ab b:ab", ""},
	} {
		var clock gapClock
		var previous []findings.Gap
		now := begun
		for scan := range strings.FieldsSeq(c.scans) {
			var current []findings.Gap
			for gap := range strings.SplitSeq(scan, ",") {
				topic, channels, _ := strings.Cut(gap, ":")
				g := findings.Gap{Channels: strings.Split(channels, ""), Wanted: len(channels), IsBare: topic == "b"}
				g.Topic = topic
				current = append(current, g)
			}
			now = now.Add(period)
			clock.date(current, previous, now)
			previous = current
		}
		got := ""
		for _, g := range clock.stuck(previous, now.Add(time.Millisecond)) {
			got += g.Topic
		}
		if got != c.want {
			t.Errorf("%s: %q is stuck, want %q", name, got, c.want)
		}
	}
}

func TestFailedCallExplainsAllGapsOfItsNsqd(t *testing.T) {
	tp := newTape(t, "a")
	tp.send("a", fsm.Register(tp.connect("a", 1, "t"), "u", "c"))
	tp.connect("a", 2, "u")
	for _, topic := range []string{"t", "u"} {
		tp.send("a", fsm.CreateChannel(topic, "d").AskedBy(fsm.Requester{Address: "client"}.With(fsm.Declare)))
	}
	failure := func(nsqd, channel string) diag.FailedRepair {
		at := diag.Nsqd{Address: nsqd, Port: 4150}
		return diag.FailedRepair{Nsqd: at, Topic: "u", Channels: []string{channel}, Reason: "`rm`\x1b"}
	}
	// Only the first is still true.
	failures := []diag.FailedRepair{failure("n1", "d"), failure("n9", "d"), failure("n2", "c"), failure("n2", "gone")}
	report := diag.Report{Repair: diag.Repair{Failures: failures}}
	var got []string
	for _, g := range withFailures(gapsOf(tp.State()), tp.State(), map[string]diag.Report{"a": report, "b": report}) {
		got = append(got, g.String()+" "+g.Reason)
	}
	if want := "u on n1:4150 ?rm??,t on n1:4150 ?rm??,u on n2:4150 "; strings.Join(got, ",") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
