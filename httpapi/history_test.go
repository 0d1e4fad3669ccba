package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func historyOf(t *testing.T, s *running, query string) (h api.History) {
	t.Helper()
	body := unchunk(t, exchange(t, s.addr, "GET /cluster/history"+query, ""))
	if err := json.Unmarshal([]byte(body), &h); err != nil || h.Records == nil {
		t.Fatalf("%s: %v in %s", query, err, body)
	}
	return h
}

func TestHistory(t *testing.T) {
	replica := newFakeReplica(t)
	s := start(t, Config{Replica: replica})
	for _, topic := range []string{"a", "b"} {
		replica.apply(t, fsm.CreateTopic(topic))
		replica.apply(t, fsm.DeleteTopic(topic))
	}
	for query, want := range map[string]string{
		"": "[replica_started  topic_created a topic_deleted a " +
			"topic_created b topic_deleted b]",
		"?limit=1":                          "[topic_deleted b]",
		"?topic=a":                          "[topic_created a topic_deleted a]",
		"?topic=a&kind=topic_deleted":       "[topic_deleted a]",
		"?producer=h1":                      "[]",
		"?index=4":                          "[topic_deleted b]",
		"?index=5&wait=1ms":                 "[]",
		"?index=4&kind=replica_lost&wait=0": "[]",
	} {
		var got []string
		h := historyOf(t, s, query)
		for _, r := range h.Records {
			got = append(got, r.Kind.String()+" "+r.Topic)
		}
		if fmt.Sprint(got) != want || h.Index != 5 {
			t.Errorf("%s: %v at %d, want %s", query, got, h.Index, want)
		}
	}
	for query, want := range map[string]string{"?kind=bogus": "INVALID_ARG_KIND", "?limit=0": "INVALID_ARG_LIMIT",
		"?limit=x": "INVALID_ARG_LIMIT", "?index=x": "INVALID_ARG_INDEX", "?wait=x": "INVALID_ARG_WAIT"} {
		if got := exchange(t, s.addr, "GET /cluster/history"+query, ""); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

// With an index, the request waits for the next record that matches the filter.
func TestHistoryWaits(t *testing.T) {
	replica := newFakeReplica(t)
	s := start(t, Config{Replica: replica})
	reply := make(chan api.History, 1)
	go func() { reply <- historyOf(t, s, "?topic=b&index=1&wait=1m") }()
	// Wait until the request is blocked.
	for replica.registry.Watchers() == 0 {
		time.Sleep(time.Millisecond)
	}
	replica.apply(t, fsm.CreateTopic("a"))
	replica.apply(t, fsm.CreateTopic("b"))
	if h := receive(t, reply, "the response"); len(h.Records) != 1 || h.Records[0].Index != 3 || h.Index != 3 {
		t.Errorf("unexpected response %+v", h)
	}
}

// A change carries the client's address, and the entry of the auth file that matches it.
func TestChangesHaveRequesters(t *testing.T) {
	replica := newFakeReplica(t)
	s := start(t, Config{Replica: replica, Auth: authFile(t)})
	for token, want := range map[string]string{"write": "write", "team": "team"} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
			"http://"+s.addr+"/topic/create?topic=team-a", nil)
		if err != nil {
			t.Fatal(err)
		}
		withToken(token)(r)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if replica.asked != (fsm.Requester{Address: "127.0.0.1", Caller: want}) {
			t.Errorf("%s: requester %+v, status %d", token, replica.asked, resp.StatusCode)
		}
	}
	http.DefaultClient.CloseIdleConnections()
	replica.apply(t, fsm.CreateTopic("other"))
	body := unchunk(t, exchange(t, s.addr, "GET /cluster/history?access_token=team", ""))
	if !strings.Contains(body, "team-a") || strings.Contains(body, "other") ||
		strings.Contains(body, "replica_started") {
		t.Errorf("a client that may read only the topics team-* gets %s", body)
	}
}
