package views

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/console/consoletest"
	"github.com/raftlookupd/raftlookupd/httpapi/console/sampler"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

var midnight = time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)

// site is a cluster and a client that requests views of it.
type site struct {
	*consoletest.Cluster
	t       testing.TB
	sampler *sampler.Sampler
	visible func(topic string) bool
	status  api.Status
}

func newSite(t testing.TB) *site {
	c := consoletest.New(t, midnight)
	return &site{Cluster: c, t: t, sampler: sampler.New(c, nil)}
}

// sample stands in for the sampler's timer.
func (s *site) sample() { s.sampler.Ended(func(sampler.Holding) bool { return false }) }

func (s *site) get(query string) Views {
	s.t.Helper()
	values, _ := url.ParseQuery(query)
	q, err := ParseQuery(values.Get)
	if err != nil {
		s.t.Fatalf("%s: %v", query, err)
	}
	return Build(Source{
		State:   s.Applied(),
		Replica: s.Cluster,
		Sampler: s.sampler,
		Status:  s.status,
		Visible: s.visible,
	}, q)
}

// wantRows compares the descriptions of rows with want.
func wantRows[T any](t *testing.T, rows []T, describe func(T) string, want ...string) {
	t.Helper()
	var got []string
	for _, row := range rows {
		got = append(got, strings.Join(strings.Fields(describe(row)), " "))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
}

func kindAndCaller(e *Event) string {
	if e == nil {
		return ""
	}
	return fmt.Sprint(e.Kind, " ", e.Caller)
}

func whyNsqd(r Registration) string {
	return fmt.Sprint(r.Nsqd, " ", r.Reason, " ", kindAndCaller(r.Cause))
}
func whyTopic(r Registration) string { return fmt.Sprint(r.Topic, " ", r.Reason) }
func topicText(t Topic) string       { return t.Name + " " + kindAndCaller(t.Deleted) }
func nsqdText(n Nsqd) string         { return fmt.Sprint(n.Name, " ", n.State, " ", n.Topics) }
func eventText(e Event) string       { return fmt.Sprint(e.Kind, " ", e.Topic, " ", e.Producer) }

func channelText(c Channel) string {
	return fmt.Sprint(c.Topic, "/", c.Name, " ", c.Nsqds, " ", kindAndCaller(c.Deleted))
}

// everyReason returns a site at which each nsqd is in or missing from the lookups of "orders" for a
// different reason.
func everyReason(t *testing.T) *site {
	s := newSite(t)
	s.Connect("forgotten", "orders old")
	s.sample()
	s.Request("ops", fsm.DeleteTopic("orders"))
	s.Connect("fine", "orders billing")
	s.Connect("hidden", "orders billing")
	s.Connect("stranger", "clicks")
	gone := s.Connect("gone", "orders", "clicks")
	restarted := s.Connect("restarted", "orders")
	s.Connect("frozen", "orders").Freeze()
	s.Connect("cut", "orders").Interrupt()
	s.Connect("quitter", "orders").Unregister("orders")
	s.Request("deploy", fsm.Tombstone("orders", "hidden:4151"))
	s.sample()
	gone.Disconnect()
	restarted.Disconnect()
	s.Connect("restarted")
	return s
}

func TestTopicExplainsEveryNsqd(t *testing.T) {
	s := everyReason(t)
	nsqds := s.get("view=topic&topic=orders").Topic.Nsqds
	wantRows(t, nsqds.Rows, whyNsqd,
		"frozen:4150 inactive nsqd_silent",
		"hidden:4150 tombstoned tombstoned deploy",
		"gone:4150 gone nsqd_disconnected",
		"restarted:4150 not_registered nsqd_connected",
		"quitter:4150 unregistered unregistered",
		"forgotten:4150 deleted topic_deleted ops",
		"cut:4150 interrupted nsqd_cut",
		"fine:4150 registered")
	if nsqds.Listed != 2 || nsqds.Missing != 6 || nsqds.Rows[1].Expires.IsZero() {
		t.Errorf("nsqds: %+v", nsqds)
	}

	var lookup []string
	result, _ := s.Applied().LookupResult("orders")
	for _, p := range result.Producers {
		lookup = append(lookup, p.Producer().String())
	}
	wantRows(t, s.get("view=topic&topic=orders&filter=listed").Topic.Nsqds.Rows,
		func(r Registration) string { return r.Nsqd }, lookup...)
	wantRows(t, s.get("view=topic&topic=orders&q=STRANGER").Topic.Nsqds.Rows, whyNsqd,
		"stranger:4150 not_registered nsqd_connected")
	wantRows(t, s.get("view=topic&topic=orders&q=gone:4151").Topic.Nsqds.Rows, whyNsqd,
		"gone:4150 gone nsqd_disconnected")
}

func TestMissingTopic(t *testing.T) {
	s := newSite(t)
	s.Connect("a", "orders", "invoices", "x")
	s.Request("ops", fsm.DeleteTopic("invoices"))
	for name, want := range map[string]string{
		"invoices": "topic_deleted ops []",
		"Oredrs":   " [orders]",
		"order":    " [orders]",
		"y":        " []",
	} {
		topic := s.get("view=topic&topic=" + name).Topic
		if got := fmt.Sprint(kindAndCaller(topic.Deleted), " ", topic.Similar); got != want || topic.Exists {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestNsqds(t *testing.T) {
	s := everyReason(t)
	s.Request("ops", fsm.Drain("fine:4151", "new disk"))
	s.Request("ops", fsm.Drain("gone:4150", ""))
	list := s.get("view=nsqds&filter=drained").NsqdList
	wantRows(t, list.Nsqds.Rows, nsqdText, "fine:4150 online 1") // The other nsqd is retired.
	if want := (NsqdCounts{All: 9, Online: 6, Impaired: 2, Drained: 1, Gone: 1}); list.Counts != want {
		t.Errorf("counts: %+v, want %+v", list.Counts, want)
	}
	if rows := s.get("view=topic&topic=orders&q=gone").Topic.Nsqds.Rows; !rows[0].Drained {
		t.Errorf("the topic does not show that the nsqd was drained: %+v", rows)
	}
	for _, port := range []string{"4150", "4151"} {
		fine := s.get("view=nsqd&nsqd=fine:" + port).Nsqd
		if fine.Nsqd.Name != "fine:4150" || len(fine.Sessions) != 3 ||
			fine.Nsqd.Drain.Cause.Caller != "ops" || fine.Nsqd.Drain.Reason != "new disk" {
			t.Errorf("port %s: %+v", port, fine)
		}
		if !slices.ContainsFunc(fine.Sessions, func(s Session) bool { return !s.LastContact.IsZero() }) {
			t.Errorf("no session has a last contact: %+v", fine.Sessions)
		}
		wantRows(t, s.get("view=nsqd&nsqd=gone:"+port).Nsqd.Topics.Rows, whyTopic, "clicks gone", "orders gone")
	}
	for _, name := range []string{"fine", "fine:1", "fine:x", ":0"} {
		if got := s.get("view=nsqd&nsqd=" + name).Nsqd; got.Nsqd != nil || got.History.Found > 0 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestSearchFindsWhatIsGone(t *testing.T) {
	s := newSite(t)
	s.Connect("bill1", "bills billing", "billets billing", "orders billing", "orders billboard")
	s.Connect("bill2").Disconnect()
	s.Request("ops", fsm.DeleteTopic("billets"))
	s.Request("ci", fsm.DeleteChannel("orders", "billing"))
	found := s.get("view=search&q=BILL").Search
	wantRows(t, found.Topics.Rows, topicText, "bills", "billets topic_deleted ops")
	wantRows(t, found.Channels.Rows, channelText, "bills/billing 1", "orders/billboard 1",
		"orders/billing 0 channel_deleted ci", "billets/billing 0 topic_deleted ops")
	wantRows(t, found.Nsqds.Rows, nsqdText, "bill1:4150 online 2", "bill2:4150 gone 0")
}

func TestTopicFiltersAndPages(t *testing.T) {
	s := newSite(t)
	for i := range fullPage + 2 {
		s.Request("ops", fsm.CreateTopic(fmt.Sprintf("t%02d", i)))
	}
	s.Connect("a", "t00", "t26")
	s.Request("ops", fsm.Tombstone("t26", "a:4151"))
	s.Request("ops", fsm.DeleteTopic("t01"))
	for query, want := range map[string][]string{
		"from=25":           {"t26"},
		"from=1000":         {"t26"},
		"q=6&filter=idle":   {"t06", "t16"},
		"filter=tombstoned": {"t26"},
		"filter=deleted":    {"t01 topic_deleted ops"},
		"q=nothing&from=25": nil,
	} {
		wantRows(t, s.get("view=topics&"+query).TopicList.Topics.Rows, topicText, want...)
	}
	want := TopicCounts{All: 26, Idle: 24, Tombstoned: 1, Deleted: 1}
	if got := s.get("view=topics").TopicList.Counts; got != want {
		t.Errorf("counts: %+v, want %+v", got, want)
	}
}

func TestPageStatesItsPosition(t *testing.T) {
	s := newSite(t)
	for i := range fullPage + 2 {
		s.Connect(fmt.Sprintf("n%02d", i), "orders")
	}
	for _, from := range []int{fullPage, 1000} {
		page := s.get(fmt.Sprint("view=nsqds&from=", from)).NsqdList.Nsqds
		if page.From != fullPage || page.Size != fullPage || page.Found != fullPage+2 || len(page.Rows) != 2 {
			t.Errorf("from %d: %+v", from, page)
		}
	}
}

func TestHistoryFilters(t *testing.T) {
	s := newSite(t)
	a, b := s.Connect("a", "orders"), s.Connect("b")
	s.Time = midnight.Add(3 * time.Hour)
	a.Disconnect()
	before := s.Applied().Index()
	s.Time = midnight.Add(9 * time.Hour)
	b.Disconnect()
	s.Request("ops", fsm.DeleteTopic("orders"))
	for query, want := range map[string][]string{
		"filter=unlisted": {"nsqd_disconnected b:4150", "nsqd_disconnected a:4150"},
		"since=2026-01-31T03:00:00Z&until=2026-01-31T08:00:00Z": {"nsqd_disconnected a:4150"},
		fmt.Sprint("filter=unlisted&upto=", before):             {"nsqd_disconnected a:4150"},
		"nsqd=b:4151":                     {"nsqd_disconnected b:4150", "nsqd_connected b:4150"},
		"topic=orders":                    {"topic_deleted orders", "topic_created orders a:4150"},
		"kind=topic_created,nsqd_drained": {"topic_created orders a:4150"},
		"q=OPS":                           {"topic_deleted orders"},
		"nsqd=nameless":                   nil,
	} {
		wantRows(t, s.get("view=history&"+query).History.Rows, eventText, want...)
	}
}

func TestEventsAreGroupedByCause(t *testing.T) {
	s := newSite(t)
	var nsqds []*consoletest.Nsqd
	for i := range 100 {
		nsqds = append(nsqds, s.Connect(fmt.Sprint("n", i)))
	}
	s.Time = midnight.Add(time.Hour)
	for i, n := range nsqds[:97] {
		s.Time = s.Time.Add(time.Second)
		n.Disconnect()
		if i < 3 {
			s.Request([]string{"ci", "ops"}[i%2], fsm.CreateTopic(fmt.Sprint("t", i)))
		}
	}
	s.Time = s.Time.Add(2 * groupGap)
	nsqds[97].Disconnect()
	d := s.get("view=dashboard").Dashboard
	wantRows(t, d.Events, func(g EventGroup) string {
		return fmt.Sprint(g.Count, " ", kindAndCaller(&g.Examples[0]), " ", len(g.Examples))
	}, "1 nsqd_disconnected 1", "97 nsqd_disconnected 3", "2 topic_created ci 2", "1 topic_created ops 1",
		"100 nsqd_connected 3", "3 replica_started 3")
	if d.Nsqds.Gone != 98 || d.Sessions["lookup2"] != 2 {
		t.Errorf("nsqds: %+v, sessions: %v", d.Nsqds, d.Sessions)
	}
}

// Grouping must not move an event past another one that concerns the same topic, nsqd or replica.
func TestGroupsKeepTheOrderOfEvents(t *testing.T) {
	requests := func(changes ...fsm.Change) func(*site) {
		return func(s *site) {
			for _, change := range changes {
				s.Request("ops", change)
			}
		}
	}
	for name, c := range map[string]struct {
		script func(*site)
		want   []string // newest first
	}{
		"a topic is recreated": {
			requests(fsm.CreateTopic("a"), fsm.DeleteTopic("a"), fsm.CreateTopic("a"), fsm.CreateTopic("b"),
				fsm.DeleteTopic("b")),
			[]string{"topic_deleted b", "topic_created b a", "topic_deleted a", "topic_created a"},
		},
		"a channel is created in a recreated topic": {
			requests(fsm.CreateTopic("a"), fsm.CreateChannel("a", "old"), fsm.DeleteTopic("a"), fsm.CreateTopic("a"),
				fsm.CreateChannel("a", "new")),
			[]string{"channel_created a", "topic_created a", "topic_deleted a", "channel_created a", "topic_created a"},
		},
		"all topics are deleted": {
			requests(fsm.CreateTopic("a"), fsm.DeleteTopic("*"), fsm.CreateTopic("b")),
			[]string{"topic_created b", "topic_deleted *", "topic_created a"},
		},
		"an nsqd restarts": {
			func(s *site) {
				s.Connect("a").Disconnect()
				s.Connect("a")
			},
			[]string{"nsqd_connected a", "nsqd_disconnected a", "nsqd_connected a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			c.script(s)
			wantRows(t, s.get("view=dashboard").Dashboard.Events, func(g EventGroup) string {
				row := g.Examples[0].Kind.String()
				for _, e := range g.Examples {
					row += " " + cmp.Or(e.Topic, e.Producer.Address, e.Replica)
				}
				return row
			}, append(c.want, "replica_started lookup3 lookup2 lookup1")...)
		})
	}
}

func TestRestrictedClientSeesOnlyItsTopics(t *testing.T) {
	s := newSite(t)
	s.Connect("shared", "team-a work", "secret-a work", "secret-b work", "team-secret")
	s.Connect("secret-host", "secret-a")
	left := s.Connect("secret-left", "secret-a")
	s.sample()
	left.Disconnect()
	s.Request("secret-caller", fsm.DeleteTopic("secret-b"))
	s.Request("secret-caller", fsm.Tombstone("secret-a", "shared:4151"))
	s.Request("secret-caller", fsm.Drain("secret-host:4151", "secret"))
	for _, query := range []string{
		"dashboard", "topics", "topics&filter=deleted", "topics&filter=tombstoned", "nsqds", "history",
		"history&topic=secret-a", "search", "search&q=work", "topic&topic=team-a&q=:4150", "topic&topic=team-secre",
		"nsqd&nsqd=shared:4150", "nsqd&nsqd=secret-host:4151", "nsqd&nsqd=secret-left:4150",
	} {
		leaks := func() bool {
			body, _ := json.Marshal(s.get("view=" + query))
			return strings.Contains(string(body), "secret")
		}
		if s.visible = nil; !leaks() {
			t.Errorf("%s: an unrestricted client sees no secret either, so this case checks nothing", query)
		}
		if s.visible = func(topic string) bool { return topic == "team-a" }; leaks() {
			t.Errorf("%s reveals what the client may not read", query)
		}
	}
	wantRows(t, s.get("view=nsqds").NsqdList.Nsqds.Rows, nsqdText, "shared:4150 online 1")
}

func TestInvalidQueries(t *testing.T) {
	for query, want := range map[string]string{
		"view=other":                  `unknown view "other"`,
		"view=topic":                  "requires the topic parameter",
		"view=topics&filter=gone":     `no filter "gone"`,
		"view=topics&from=-1":         `"-1" is not a number`,
		"view=topics&from=9999999999": "is not a number from 0 to",
		"view=history&kind=x":         `unknown kind "x"`,
		"view=history&since=today":    `"today" is not a time`,
	} {
		values, _ := url.ParseQuery(query)
		if _, err := ParseQuery(values.Get); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %s", query, err, want)
		}
	}
}

// Requests without a view predate the console, and have always ignored unknown parameters.
func TestParametersAreIgnoredWithoutAView(t *testing.T) {
	values, _ := url.ParseQuery("from=x&kind=x&since=x&filter=x")
	if q, err := ParseQuery(values.Get); err != nil || q.HasView() {
		t.Errorf("has a view: %t, error: %v", q.HasView(), err)
	}
}
