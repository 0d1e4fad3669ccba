package cluster

import "testing"

// A migration copies the same names again and again, and an nsqlookupd may list names that nsqd rejects.
func TestMigrationCreatesOnlyMissingValidNames(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		for _, c := range []struct {
			topic, channel string
			created        bool
		}{
			{"jobs", "", true},
			{"jobs", "", false},
			{"jobs", "work", true},
			{"jobs", "work", false},
			{"jobs", "two words", false},
			{"two words", "", false},
			{"two words", "work", false},
		} {
			before := r.journal.Applied.Load()
			err := migratingCluster{r}.Create(t.Context(), c.topic, c.channel)
			if created := r.journal.Applied.Load() > before; err != nil || created != c.created {
				t.Errorf("%+v: created %v, error %v", c, created, err)
			}
		}
		if got := read(t, r).ChannelNames("jobs"); len(got) != 1 || got[0] != "work" {
			t.Errorf("channels %q", got)
		}
	})
}
