package findings

import "testing"

func TestCrowdedTopicsAreListedLargestFirst(t *testing.T) {
	f := threeVoters()
	f.Registry.Crowded = []CrowdedTopic{{"clicks", 101}, {"events", 1000}}
	wantFindings(t, f, "note many_channels|2 topics have many durable channels: "+
		"events has 1000 channels, clicks has 101 channels|Deleting many channels")
}
