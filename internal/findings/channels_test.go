package findings

import (
	"fmt"
	"testing"
	"time"
)

func TestUnheldChannelsGetOneCommandForEachTopic(t *testing.T) {
	f := threeVoters()
	f.Registry.Unheld = []UnheldChannel{
		{Topic: "clicks", Channel: "a"},
		{Topic: "orders", Channel: "a"},
		{Topic: "orders", Channel: "b"},
	}
	wantFindings(t, f,
		"note channel_without_nsqd|`lookupctl channel create clicks a`; `lookupctl channel create orders a b`")
}

func TestPartialChannels(t *testing.T) {
	partial := func(topic, channel string, nsqds int, age time.Duration) PartialChannel {
		p := PartialChannel{Topic: topic, Channel: channel, Since: now.Add(-age)}
		for i := range nsqds {
			p.Add(fmt.Sprintf("n%d:4150", i))
		}
		return p
	}
	f := threeVoters()
	f.Registry.Partial = []PartialChannel{partial("new", "a", 1, MissingFor-time.Second)}
	wantFindings(t, f)

	f.Registry.Partial = append(f.Registry.Partial, partial("clicks", "a", 7, time.Hour),
		partial("orders", "a", 1, MissingFor), partial("orders", "b", 2, MissingFor))
	s := wantFindings(t, f, "note channel_missing|3 channels are missing on some nsqds: orders/a on n0:4150; "+
		"orders/b on n0:4150, n1:4150; clicks/a on n0:4150, |n4:4150 and 2 more|"+
		"`lookupctl channel create orders a b`; `lookupctl channel create clicks a`")
	if s.Summary.Severity != "" {
		t.Errorf("the note raises an alarm: %+v", s.Summary)
	}
}
