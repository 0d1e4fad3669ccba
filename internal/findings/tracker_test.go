package findings

import (
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// A finding is logged once a minute while it lasts and once when it is resolved, even if it briefly
// disappears in between.
func TestTracker(t *testing.T) {
	var d Tracker
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var log []string
	for second := range 200 {
		now := start.Add(time.Duration(second) * time.Second)
		found := []api.Finding{{Kind: "other", Where: []string{"r2"}}}
		if second >= 10 && second < 100 && second%7 != 0 {
			found = append(found, api.Finding{Kind: diag.SlowDisk, Where: []string{"r1"}})
		}
		d.Date(now, found)
		if last := found[len(found)-1]; last.Kind == diag.SlowDisk && !last.Since.Equal(start.Add(10*time.Second)) ||
			!found[0].Since.Equal(start) {
			t.Errorf("second %d: %+v", second, found)
		}
		due, over := d.Due(now, func(f api.Finding) bool { return f.Where[0] == "r1" })
		for range due {
			log = append(log, "due "+now.Sub(start).String())
		}
		for range over {
			log = append(log, "over "+now.Sub(start).String())
		}
		if lasts := second >= 10 && second < 109; len(d.Current()) != 1 && !lasts || len(d.Current()) != 2 && lasts {
			t.Errorf("second %d: %+v", second, d.Current())
		}
	}
	if want := []string{"due 10s", "due 1m10s", "over 1m49s"}; !slices.Equal(log, want) {
		t.Errorf("log %q, want %q", log, want)
	}
}

// A finding may bring its own start time, and each deleted topic is tracked separately.
func TestTrackerSince(t *testing.T) {
	var d Tracker
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for second, step := range []struct {
		finding api.Finding
		want    time.Duration // after start
	}{
		{api.Finding{Kind: diag.Down, Since: start.Add(-time.Minute)}, -time.Minute},
		// This one is rounded differently.
		{api.Finding{Kind: diag.Down, Since: start.Add(time.Second - time.Minute)}, -time.Minute},
		{api.Finding{Kind: diag.Down, Since: start}, 0},
		{api.Finding{Kind: diag.TopicDeleted, Topics: []string{"a"}}, 3 * time.Second},
		{api.Finding{Kind: diag.TopicDeleted, Topics: []string{"b"}}, 4 * time.Second},
		{api.Finding{Kind: diag.TopicDeleted, Topics: []string{"a"}}, 3 * time.Second},
	} {
		found := []api.Finding{step.finding}
		if d.Date(start.Add(time.Duration(second)*time.Second), found); !found[0].Since.Equal(start.Add(step.want)) {
			t.Errorf("second %d: since %s, want %s", second, found[0].Since, step.want)
		}
	}
}

func TestTrackerKeepsNotesApartAndDoesNotLogThem(t *testing.T) {
	var d Tracker
	d.Date(now, []api.Finding{
		{Kind: diag.ChannelUnheld, Severity: api.Warning},
		{Kind: diag.ChannelUnheld, Severity: api.Note},
	})
	due, _ := d.Due(now, func(api.Finding) bool { return true })
	if len(d.Current()) != 2 || len(due) != 1 || due[0].Severity != api.Warning {
		t.Errorf("current %+v, due %+v", d.Current(), due)
	}
}
