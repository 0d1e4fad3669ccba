package httpapi

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func postChanges(t *testing.T, s *running, body string) string {
	t.Helper()
	return exchange(t, s.addr, "POST /topics/apply", fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(body), body))
}

func TestManyChangesInOneRequest(t *testing.T) {
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateChannel("old", "c"))
	f.apply(t, fsm.CreateChannel("kept", "gone"))
	log, lines := newLog(slog.LevelInfo)
	s := start(t, Config{Replica: f, Logger: log})
	body := `{"action":"delete","topic":"old"}{"action":"delete","topic":"kept","channel":"gone"}` +
		"\n" + `{"action":"delete","topic":"kept","channel":"never"}`
	const n = 2000
	for i := range n {
		body += fmt.Sprintf(`{"action":"create","topic":"t%04d","channel":"","nsqds":[]}`, i)
	}
	body += `{"action":"create","topic":"u","channel":"c"}`
	if got := bodyOf(t, postChanges(t, s, body)); got != fmt.Sprintf(`{"message":"APPLIED","changes":%d}`, n+4) {
		t.Fatal(got)
	}
	// and that it listens
	if logged := strings.Count(lines.String(), "200 POST"); logged != 1 || strings.Count(lines.String(), "\n") != 2 {
		t.Errorf("unexpected log:\n%.1000s", lines.String())
	}
	if c := f.registry.State().Counts(); c.Topics != n+2 || c.Channels != 1 {
		t.Errorf("%+v", c)
	}
	if f.asked.Address != "127.0.0.1" {
		t.Errorf("unexpected requester %+v", f.asked)
	}
}

// One invalid change rejects the whole request.
func TestInvalidBulkChanges(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		s := start(t, Config{Replica: f})
		const good = `{"action":"create","topic":"t"}`
		for bad, want := range map[string]string{
			`{"action":"create","topic":"*"}`:                 "400 INVALID_ARG_TOPIC",
			`{"action":"delete","topic":"t","channel":"a b"}`: "400 INVALID_ARG_CHANNEL",
			`{"action":"delete","topic":"*"}`:                 "400 INVALID_ARG_TOPIC",
			`{"action":"held","topic":"t"}`:                   "400 INVALID_ARG_ACTION",
			`{"action":"create","top`:                         "400 INVALID_REQUEST",
			`[]`:                                              "400 INVALID_REQUEST",
			`"` + strings.Repeat("x", 2*maxApplyObjectBytes):  "413 TOO_LARGE",
		} {
			got := postChanges(t, s, good+bad)
			code, word, _ := strings.Cut(want, " ")
			if !strings.HasPrefix(got, "HTTP/1.1 "+code) || !strings.Contains(got, `{"message":"`+word+`"`) {
				t.Errorf("%.50s: %.300s", bad, got)
			}
		}
		if all := f.takeProposed(); len(all) > 0 {
			t.Errorf("%d changes were proposed, want 0", len(all))
		}
		f.onChange = func(context.Context) error { return api.ErrNoLeader }
		got := postChanges(t, s, good)
		if !strings.HasPrefix(got, "HTTP/1.1 503") || !strings.Contains(got, "NO_LEADER") {
			t.Errorf("without a leader: %s", got)
		}
	})
}

func TestInvalidBulkChangesAreExplained(t *testing.T) {
	s := New(Config{Replica: newFakeReplica(t)})
	defer func() { _ = s.Close(t.Context()) }()
	const good = `{"action":"create","topic":"t"}` + "\r\n"
	for body, want := range map[string]string{
		"\ufeff" + good:                `"changes":1`,
		"\ufeff":                       `"changes":0`,
		"\xff\xfe{\x00":                "UTF-16",
		"\xfe\xff\x00{":                "UTF-16",
		"[" + good[:len(good)-2] + "]": "change 1, line 1: found a JSON array: write one object after another",
		good + "\n" + `{"topic":"a b"}` + "\n" + good: `change 2, line 3: \"topic\" is \"a b\", but must be 1 to 64`,
		good + `{"topic":"t","channel":"é"}`:          `change 2, line 2: \"channel\" is `,
		good + `{"topic":"t"}`:                        `change 2, line 2: \"action\" is \"\"`,
		good + `{"topic":7}`:                          `change 2, line 2: \"topic\" is a JSON number`,
		good + "\n\n// comment\n" + good:              "change 2, line 4: invalid character '/'",
		strings.Repeat(good, 900) + `{"action":"cr`:   "change 901, line 901: the body ends",
	} {
		w := httptest.NewRecorder()
		s.handler.ServeHTTP(w, httptest.NewRequest("POST", "/topics/apply", strings.NewReader(body)))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%.80q: got %s, want %s", body, w.Body, want)
		}
	}
}

// A client may change only its own topics.
func TestBulkChangesOfForbiddenTopics(t *testing.T) {
	f := newFakeReplica(t)
	s := New(Config{Replica: f, Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	for topic, want := range map[string]int{"other": http.StatusForbidden, "team-b": http.StatusOK} {
		r := httptest.NewRequest("POST", "/topics/apply",
			strings.NewReader(`{"action":"create","topic":"team-a"}{"action":"create","topic":"`+topic+`"}`))
		withToken("team")(r)
		w := httptest.NewRecorder()
		s.handler.ServeHTTP(w, r)
		if n := len(f.takeProposed()); w.Code != want || n > 0 != (want == http.StatusOK) {
			t.Errorf("%s: %d %s, and %d changes", topic, w.Code, w.Body, n)
		}
	}
}

func TestTopicsWithTheirChannels(t *testing.T) {
	f := newFakeReplica(t)
	s := start(t, Config{Replica: f})
	get(t, s, "/topics?channels=true").expect(t, "an empty registry", http.StatusOK, `{"topics":[],"channels":{}}`)
	f.apply(t, fsm.CreateTopic("b"))
	f.apply(t, fsm.CreateChannel("a", "y"))
	f.apply(t, fsm.CreateChannel("a", "x"))
	const want = `{"topics":["a","b"],"channels":{"a":["x","y"],"b":[]}}`
	get(t, s, "/topics?channels=true&consistency=linearizable").expect(t, "channels", http.StatusOK, want)
	get(t, s, "/topics?channels=false").expect(t, "without them", http.StatusOK, `{"topics":["a","b"]}`)
	responses := later(t, s, "/topics?channels=true&index=4&wait=10m")
	waits(t, f, responses, 1)
	f.apply(t, fsm.CreateChannel("b", "z")) // leaves the list of topics unchanged
	receive(t, responses, "the change").expect(t, "after a change", http.StatusOK,
		`{"topics":["a","b"],"channels":{"a":["x","y"],"b":["z"]}}`)
}
