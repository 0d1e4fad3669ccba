package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
)

// A client that is limited to some topics gets only the findings that name no other topic, and a
// summary of those findings.
func TestFindingsForATeam(t *testing.T) {
	f := newFakeReplica(t)
	f.status = func(context.Context) api.Status {
		return api.Status{Verdict: api.Verdict{
			Summary: api.Summary{Title: "four"},
			Findings: []api.Finding{
				{Kind: diag.Down}, {Kind: "2", Topics: []string{"team-a"}, Offline: make([]api.OfflineNsqd, 1)},
				{Kind: "3", Topics: []string{"team-a", "other"}}, {Kind: diag.NsqdGone}},
		}}
	}
	s := start(t, Config{Replica: f, Auth: authFile(t)})
	for token, want := range map[string]string{"read": "replica_down 2 3 nsqd_gone", "team": "replica_down 2"} {
		var is api.Status
		if err := json.Unmarshal([]byte(get(t, s, "/cluster/status?access_token="+token).body), &is); err != nil {
			t.Fatal(err)
		}
		if listed := len(is.Findings[1].Offline) > 0; listed != (token == "read") {
			t.Errorf("%s: offline nsqds %v", token, is.Findings[1].Offline)
		}
		var kinds []string
		for _, found := range is.Findings {
			kinds = append(kinds, found.Kind)
		}
		if got := strings.Join(kinds, " "); got != want || (is.Summary.Title == "four") != (token == "read") {
			t.Errorf("%s: findings %s, summary %+v; want %s", token, got, is.Summary, want)
		}
	}
}

// If there is a leader, the status reflects everything that it has committed.
func TestStatusCatchesUp(t *testing.T) {
	for leader, want := range map[string]string{"": "", "r2": "leader"} {
		f, asked := newFakeReplica(t), ""
		f.leader = leader
		f.onFresh = func(_ context.Context, level consistency.Level) error {
			asked += level.String()
			return nil
		}
		f.status = func(context.Context) api.Status { return api.Status{Name: asked} }
		s := start(t, Config{Replica: f})
		if got := get(t, s, "/cluster/status").body; !strings.Contains(got, fmt.Sprintf(`"name":%q`, want)) {
			t.Errorf("leader %q: read at level %q before the status, want %q", leader, asked, want)
		}
	}
}

// hiding has tombstones that expire in a different order than they were set.
type hiding struct{ *fakeReplica }

func (hiding) Tombstone(id uint64) (since, until time.Time) {
	return time.Time{}, time.Now().Add(time.Hour - time.Duration(id)*time.Minute)
}

// The overview lists the next tombstones to expire on topics that the client may read, and the CA
// file.
func TestHiddenInTheOverview(t *testing.T) {
	f := newFakeReplica(t)
	f.status = func(context.Context) api.Status { return api.Status{} }
	session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "a", TCPPort: 4150, HTTPPort: 4151}))
	for _, topic := range []string{"other", "team-a", "team-b"} {
		f.apply(t, fsm.Register(session, topic, ""))
		f.apply(t, fsm.Tombstone(topic, "a:4151"))
	}
	s := start(t, Config{Replica: hiding{f}, Auth: authFile(t)})
	file := "/etc/ca.pem"
	s.CAFile.Store(&file)
	for token, want := range map[string]string{"read": "team-b team-a other", "team": "team-b team-a"} {
		var o overview
		if err := json.Unmarshal([]byte(get(t, s, overviewPath+"?access_token="+token).body), &o); err != nil {
			t.Fatal(err)
		}
		var topics []string
		for _, row := range o.Hidden.Rows {
			topics = append(topics, row.Topic)
		}
		if got := strings.Join(topics, " "); got != want || o.Hidden.Found != len(topics) ||
			o.CAFile != file || o.Hidden.Rows[0].LeftMS <= 0 {
			t.Errorf("%s: %+v, file %q; want %s", token, o.Hidden, o.CAFile, want)
		}
	}
}

// A long poll takes a watch slot and releases it, even if its connection cannot be hijacked, as
// with HTTP/2.
func TestLongPollsReleaseTheirSlot(t *testing.T) {
	f := newFakeReplica(t)
	watches := gate.NewWatches(1, slog.New(slog.DiscardHandler), nil)
	s := New(Config{Replica: f, Watches: watches})
	defer func() { _ = s.Close(t.Context()) }()
	for _, path := range []string{"/topics?index=1&wait=1ms", "/cluster/history?index=1&wait=1ms"} {
		ask := func() int {
			r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
			r.ProtoMajor, r.ProtoMinor = 2, 0
			s.handler.ServeHTTP(w, r)
			return w.Code
		}
		for range 2 {
			if code := ask(); code != http.StatusOK {
				t.Errorf("%s: status %d", path, code)
			}
		}
		if err := watches.Enter(gate.Stream, "h:1", 0); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		if code := ask(); code == http.StatusOK {
			t.Errorf("%s: responded although the limit of watches was reached", path)
		}
		watches.Leave(0)
	}
}

// A stream resends everything if the replica's log has become shorter, as after a recovery.
func TestWatchOfALostLog(t *testing.T) {
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateTopic("a"))
	before := snapshotOf(t, f)
	f.apply(t, fsm.CreateTopic("b"))
	for _, query := range []string{"", "?topic=a&topic=b"} {
		s := start(t, quick(f))
		c := openWatch(t, s, query, seen(3))
		c.expect(`3 ready {"index":3}`)
		if err := f.registry.Restore(strings.NewReader(before)); err != nil {
			t.Fatal(err)
		}
		c.expect(`0 resync {}`, `0 topic {"topic":"a","index":2,`+nobody)
		f.index, f.number = 2, 2
		f.apply(t, fsm.CreateTopic("b"))
	}
}

func snapshotOf(t *testing.T, f *fakeReplica) string {
	t.Helper()
	var text strings.Builder
	if _, err := f.registry.State().WriteTo(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}
