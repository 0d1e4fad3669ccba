package queues

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/internal/reach"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// roundOf returns a round in which the nsqds a, b, … have each reported the topic t with the given fields. The
// registry has the channel c.
func roundOf(t *testing.T, topics ...string) *round {
	r := &round{state: fsm.New().State().With([]fsm.Uncommitted{{Topic: "t", Channel: "c"}})}
	r.holders = make(map[string][]holder)
	for i, fields := range topics {
		var topic nsqdapi.TopicStats
		if err := json.Unmarshal([]byte("{"+fields+"}"), &topic); err != nil {
			t.Fatal(err)
		}
		info := fsm.ProducerInfo{Hostname: string(rune('a' + i))}
		r.nsqds = append(r.nsqds, &nsqd{session: reach.Session{Nsqd: info}})
		r.holders["t"] = append(r.holders["t"], holder{&topic, i})
	}
	return r
}

func hostnameOf(nsqd fsm.ProducerInfo) string { return nsqd.Hostname }

func withChannel(fields string) string { return `"channels":[{"channel_name":"c",` + fields + `}]` }

func TestObstacles(t *testing.T) {
	read, unread := withChannel(`"depth":1,"client_count":1`), withChannel(`"depth":2`)
	paused := withChannel(`"depth":4,"client_count":1,"paused":true`)
	other := `"channels":[{"channel_name":"deleted","depth":8,"client_count":1}]`
	for _, c := range []struct {
		nsqds []string
		want  string
	}{
		{[]string{read, read}, ""},
		{[]string{unread, unread}, "c no_consumer 4: no consumer"},
		{[]string{read, unread}, "c partly_consumed 2: no consumer on 1 of 2 nsqds (b)"},
		{[]string{paused}, "c channel_paused 4: paused on a"},
		{[]string{paused, paused, paused, paused}, "c channel_paused 16: paused on 4 nsqds (a, b, c, …)"},
		{[]string{read, `"paused":true,"depth":5,` + read}, "t topic_paused 5: paused on 1 of 2 nsqds (b)"},
		{[]string{other, read}, "c channel_missing 0: missing on 1 of 2 nsqds (a)"},
		{[]string{`"depth":5`}, "t no_channel 5: no channel on a; c channel_missing 0: missing on a"},
		{nil, ""},
	} {
		var got []string
		note := func(name string, obstacles []api.Obstacle) {
			for _, o := range obstacles {
				got = append(got, fmt.Sprintf("%s %s %d: %s", name, o.Cause, o.Depth, o.Summary))
			}
		}
		topic := newView(roundOf(t, c.nsqds...), nil, nil, hostnameOf).topic("t")
		note("t", topic.Obstacles)
		for _, channel := range topic.Channels {
			note(channel.Channel, channel.Obstacles)
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: %q, want %q", c.nsqds, got, c.want)
		}
	}
}

func TestTotals(t *testing.T) {
	r := roundOf(t,
		withChannel(`"depth":10,"in_flight_count":2,"deferred_count":3,"client_count":4,"paused":true`),
		`"depth":5`,
		withChannel(`"depth":-7,"backend_depth":-7,"in_flight_count":20,"deferred_count":-1,"client_count":40`))
	topic := newView(r, []string{"t"}, nil, hostnameOf).topic("t")
	c := topic.Channels[0]
	want := api.Delivery{
		Backlog:   api.Backlog{Depth: 11, Uncounted: true, Paused: true},
		InFlight:  22,
		Deferred:  3,
		Consumers: 44,
	}
	if topic.Depth != 5 || topic.Nsqds != 3 || topic.ByNsqd[1].Depth != 5 || c.Delivery != want || c.Nsqds != 2 ||
		c.ByNsqd[1] != (api.NsqdDelivery{Node: "b", Missing: true}) || c.ByNsqd[2].InFlight != 20 {
		t.Errorf("%+v", topic)
	}
	if all := newView(r, nil, nil, hostnameOf).topic("t"); all.ByNsqd != nil || all.Channels[0].ByNsqd != nil {
		t.Errorf("a topic that was not named has rows: %+v", all)
	}

	var own []string
	for i := range 250 {
		own = append(own, fmt.Sprintf(`"channels":[{"channel_name":"host%d"}]`, i))
	}
	topic = newView(roundOf(t, own...), []string{"t"}, nil, hostnameOf).topic("t")
	if topic.Channels[0].ByNsqd != nil {
		t.Error("a channel for each nsqd makes the rows grow with the square of the fleet")
	}
}

// twoMachines is a cluster in which this replica is "own", and shares its machine with "beside".
type twoMachines struct{}

func (twoMachines) Identity() (id, name string)      { return "own", "own" }
func (twoMachines) OfflineNsqds(*fsm.State) []string { return nil }
func (twoMachines) MachineOf(id string) netip.Addr {
	ip, _ := netip.ParseAddr(map[string]string{"beside": "127.0.0.2", "far": "192.0.2.9"}[id])
	return ip
}

func TestLoopbackMeansTheMachineOfTheSessionsReplica(t *testing.T) {
	c := New(twoMachines{}, reach.Rule{})
	for _, row := range []struct{ replica, from, want string }{
		{"own", "127.0.0.1:1", "127.0.0.1"},
		{"beside", "127.0.0.1:1", "127.0.0.1"},
		{"far", "127.0.0.1:1", "192.0.2.9"},
		{"far", "192.0.2.1:1", "192.0.2.1"},
		{"unknown", "127.0.0.1:1", "invalid IP"},
	} {
		session := fsm.SessionRow{SessionKey: fsm.SessionKey{Replica: row.replica}, From: row.from}
		if got := c.sourceOf(session, "own"); got.String() != row.want {
			t.Errorf("%+v: %s", row, got)
		}
	}
}

func TestUnusableResponses(t *testing.T) {
	const good = `{"start_time":1,"topics":[{"topic_name":"t"}]}`
	for name, c := range map[string]struct {
		status     int
		body       string
		held       int64
		cause      api.Silence
		wantReason string
	}{
		"a name with markup": {200, `{"start_time":1,"topics":[{"topic_name":"<b>"}]}`, 0,
			api.NsqdFailed, "invalid topic"},
		"too many topics": {200, `{"topics":[` + strings.Repeat(`{"topic_name":"t"},`, maxNsqdRows+1), 0,
			api.NsqdFailed, "too large"},
		"no room":         {200, good, maxRows, api.NsqdFailed, "too many counts"},
		"another process": {200, strings.Replace(good, "1", "2", 1), 0, api.NsqdNotCalled, "another nsqd"},
		"an error with escapes": {500, `{"message":"\u001b[2J\n` + strings.Repeat("x", 5000) + `"}`, 0,
			api.NsqdFailed, "returned ?[2J xx"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		n := &nsqd{session: reach.Session{
			Nsqd: fsm.ProducerInfo{BroadcastAddress: "127.0.0.1", HTTPPort: server.Listener.Addr().(*net.TCPAddr).Port},
		}}
		collector := New(twoMachines{}, reach.Rule{})
		collector.rows.Store(c.held)
		topics, err := collector.read(t.Context(), new(round), n, &process{nsqdapi.Client{HTTP: server.Client()}, 1})
		server.Close()
		if err == nil {
			t.Fatalf("%s: %v", name, topics)
		}
		cause, reason := explain(err)
		if cause != c.cause || !strings.Contains(reason, c.wantReason) || len(reason) > 2*maxReason ||
			collector.rows.Load() != c.held {
			t.Errorf("%s: %s, %q, and %d rows are held", name, cause, reason, collector.rows.Load())
		}
	}
}

func TestRowsCountUntilTheLastReaderHasLeft(t *testing.T) {
	c := New(twoMachines{}, reach.Rule{})
	r, _ := c.join(nil)
	r.state = fsm.New().State()
	r.rows.Store(5)
	c.rows.Store(5)
	close(r.done)
	ctx, cancel := context.WithCancel(t.Context())
	c.Read(ctx, r.state, nil, nil, hostnameOf)
	if c.leave(r); c.rows.Load() != 5 {
		t.Error("the rows were released while a response was being sent")
	}
	cancel()
	eventually.True(t, time.Minute, "the rows are released", func() error {
		if rows := c.rows.Load(); rows != 0 {
			return fmt.Errorf("%d are held", rows)
		}
		return nil
	})
}

func TestFurtherTopicsShareTheRoundForAll(t *testing.T) {
	c := New(twoMachines{}, reach.Rule{})
	var got []string
	for _, topics := range []string{"a", "b", "c", "d", "e", "a", "a b", ""} {
		r, isNew := c.join(strings.Fields(topics))
		got = append(got, fmt.Sprintf("%s:%t", r.topic, isNew))
	}
	if want := strings.Fields("a:true b:true c:true d:true :true a:false :false :false"); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
