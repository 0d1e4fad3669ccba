package findings

import (
	"fmt"
	"strings"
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
		p := PartialChannel{Topic: topic, Channel: channel, Lacking: nsqds, Since: now.Add(-age)}
		for i := range nsqds {
			if !p.Add(fmt.Sprintf("n%d:4150", i)) {
				break
			}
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

func TestAdviceForMissingChannelsGivesBothWaysOut(t *testing.T) {
	f := threeVoters()
	f.Registry.Partial = []PartialChannel{{Topic: "orders", Channel: "email"}}
	s := wantFindings(t, f, "note channel_missing|delete --from-nsqds|`lookupctl channel create orders email`")
	if do := s.Findings[0].Do; strings.Contains(do, "deletion") {
		t.Errorf("without a deleted channel: %s", do)
	}

	deleted := PartialChannel{Topic: "orders", Channel: "audit", Deleted: true}
	f.Registry.Partial = append(f.Registry.Partial, deleted)
	wantFindings(t, f, "note channel_missing|a deletion of orders/audit;|`lookupctl channel create orders email`")

	f.Registry.Partial = []PartialChannel{deleted}
	found := wantFindings(t, f, "note channel_missing|delete --from-nsqds TOPIC|create the channel").Findings[0]
	if strings.Contains(found.Do, "channel create") || strings.Contains(found.Do, "consumers") ||
		len(found.Topics) != 1 {
		t.Errorf("for a deleted channel alone: %+v", found)
	}

	f.Registry.Partial = []PartialChannel{{Topic: "orders", Channel: "local", IsOnOneHost: true}}
	if found := wantFindings(t, f, "note channel_missing|a single nsqd").Findings[0]; strings.Contains(found.Do, "`") {
		t.Errorf("for a one-host channel: %+v", found)
	}

	f.Registry = Registry{Unheld: []UnheldChannel{{Topic: "orders", Channel: "new", New: true}}}
	wantFindings(t, f, "note channel_without_nsqd|`lookupctl channel create orders new`|if not, delete it")
}
