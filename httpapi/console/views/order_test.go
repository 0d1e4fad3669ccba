package views

import (
	"fmt"
	"net/url"
	"slices"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestSortingCoversAllPages(t *testing.T) {
	s := newSite(t)
	for i := range 30 {
		s.Connect(fmt.Sprintf("n%02d", i), fmt.Sprintf("t%02d", i), "shared")
	}
	s.Connect("z", "t29 a", "t29 b", "t28 a", "shared")
	s.Request("ops", fsm.DeleteTopic("t00"))
	s.Request("ops", fsm.DeleteTopic("t01"))

	for query, want := range map[string][]string{
		"sort=-name":                {"t29", "t28"},
		"sort=-name&from=25":        {"t04", "t03"},
		"sort=-name&from=999":       {"t04", "t03"},
		"sort=-nsqds":               {"shared", "t28"},
		"sort=-nsqds&q=t":           {"t28", "t29"},
		"sort=-channels":            {"t29", "t28"},
		"sort=name&filter=deleted":  {"t00", "t01"},
		"sort=nsqds&filter=deleted": {"t01", "t00"},
	} {
		t.Log(query)
		wantRows(t, s.get("view=topics&" + query).TopicList.Topics.Rows[:2], func(t Topic) string { return t.Name },
			want...)
	}
	wantRows(t, s.get("view=nsqds&sort=-topics").NsqdList.Nsqds.Rows[:2], nsqdText,
		"z:4150 online 3", "n02:4150 online 2")
	wantRows(t, s.get("view=topic&topic=shared&sort=-name").Topic.Nsqds.Rows[:1],
		func(r Registration) string { return r.Nsqd }, "z:4150")
	wantRows(t, s.get("view=topic&topic=t29&channels_sort=-name").Topic.Channels.Rows,
		func(c Channel) string { return c.Name }, "b", "a")
	wantRows(t, s.get("view=history&sort=time").History.Rows[:1],
		func(e Event) string { return e.Kind.String() + " " + e.Replica }, "replica_started lookup1")

	if _, err := ParseQuery(url.Values{"view": {"topics"}, "sort": {"zone"}}.Get); err == nil {
		t.Error("an unknown column was accepted")
	}
}

func TestSortedPageIsAPageOfAStableSort(t *testing.T) {
	type row struct{ key, position int }
	rows := make([]row, 3*minBatch)
	for i := range rows {
		rows[i] = row{i * 7919 % 100, i}
	}
	byKey := columns[row]{"key": by(func(r *row) int { return r.key })}
	for _, o := range []order{{}, {column: "key"}, {column: "key", descending: true}} {
		sorted := byKey.sorted(rows, o)
		for _, skip := range []int{0, 25, minBatch - 1, minBatch, 2*minBatch + 1, len(rows) - 1, len(rows)} {
			got, found := sortedPage(slices.Values(rows), byKey.comparison(o), skip, fullPage)
			if want := sorted[skip:min(skip+fullPage, len(rows))]; !slices.Equal(got, want) || found != len(rows) {
				t.Errorf("%+v from %d: got %v of %d, want %v", o, skip, got, found, want)
			}
		}
	}
}
