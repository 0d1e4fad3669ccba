package httpapi

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestHeadersDecideWhatIsDeclared(t *testing.T) {
	for _, c := range []struct {
		header          string
		existing, added api.Declaration
	}{
		{"Accept", api.Undeclared, api.Declared},
		{api.CopyHeader, api.Undeclared, api.Undeclared},
		{api.DeclareHeader, api.Declared, api.Declared},
	} {
		for _, request := range []func(channel string) *http.Request{
			func(channel string) *http.Request {
				return httptest.NewRequest(http.MethodPost, "/channel/create?topic=orders&channel="+channel, nil)
			},
			func(channel string) *http.Request {
				return httptest.NewRequest(http.MethodPost, applyPath,
					strings.NewReader(`{"action":"create","topic":"orders","channel":"`+channel+`"}`))
			},
		} {
			s := New(Config{Replica: withTwoNsqds(t)})
			for _, channel := range []string{"c", "new"} {
				r := request(channel)
				r.Header.Set(c.header, "true")
				s.handler.ServeHTTP(httptest.NewRecorder(), r)
			}
			got := channelStatesOf(t, s, httptest.NewRequest(http.MethodGet, api.ChannelStatesPath, nil))
			if len(got) != 2 || got[0].Declaration != c.existing || got[1].Declaration != c.added {
				t.Errorf("with %s: %+v", c.header, got)
			}
			_ = s.Close(t.Context())
		}
	}
}

func TestChannelStatesOmitHiddenTopics(t *testing.T) {
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateChannel("hidden", "c"))
	s := New(Config{Replica: f, Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	for token, want := range map[string]int{"team": 0, "read": 1} {
		r := httptest.NewRequest(http.MethodGet, api.ChannelStatesPath, nil)
		withToken(token)(r)
		if got := channelStatesOf(t, s, r); len(got) != want {
			t.Errorf("%s sees %+v", token, got)
		}
	}
}

func channelStatesOf(t *testing.T, s *Server, r *http.Request) []api.ChannelState {
	t.Helper()
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, r)
	var found api.ChannelStates
	if err := json.Unmarshal(w.Body.Bytes(), &found); err != nil || w.Code != http.StatusOK {
		t.Fatalf("status %d: %s", w.Code, w.Body)
	}
	return found.Channels
}
