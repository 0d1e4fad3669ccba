package findings

import (
	"strings"
	"testing"
)

// Replicas that start the same repair record a pause each, and all stay recorded if they crash together.
func TestTopicWithSeveralPausesCountsOnce(t *testing.T) {
	f := threeVoters()
	for _, nsqd := range []string{"n1:4150", "n2:4150", "n1:4150"} {
		at := TopicOnNsqd{Topic: "t", Nsqd: nsqd, Since: now.Add(-PausedFor)}
		f.Registry.Paused = append(f.Registry.Paused, PausedTopic{TopicOnNsqd: at})
	}
	s := wantFindings(t, f, "problem topic_paused")
	if what := s.Findings[0].What; !strings.HasSuffix(what, "2 topics paused: t on n1:4150, t on n2:4150") {
		t.Error(what)
	}
}
