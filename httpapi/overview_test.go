package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/console/sampler"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func (f *fakeReplica) Applied() *fsm.State { return f.registry.State() }

func (f *fakeReplica) Leadership() (string, uint64, time.Time) { return "r1", 1, time.Time{} }

// One page of each list, as the parameters choose; and no log line, because an open page asks each second.
func TestOverview(t *testing.T) {
	f := newFakeReplica(t)
	f.status = func(context.Context) api.Status { return api.Status{Name: "r1"} }
	for i := range overviewRows + 2 {
		f.apply(t, fsm.CreateTopic(fmt.Sprintf("t%02d", i)))
	}
	session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "a", TCPPort: 4150, Hostname: "<b>"}))
	f.apply(t, fsm.Register(session, "t00", "c"))
	logger, log := newLog(slog.LevelInfo)
	s := start(t, Config{Replica: f, Logger: logger})
	ask := func(query string) (o overview) {
		t.Helper()
		if err := json.Unmarshal([]byte(unchunk(t, exchange(t, s.addr, "GET "+overviewPath+query, ""))),
			&o); err != nil {
			t.Fatal(err)
		}
		return o
	}
	for query, want := range map[string]string{
		"":                             "22 20 t00 1",
		"?topics_from=20&nsqds_from=1": "22 2 t20 0",
		"?topics_from=-1&topics=T2":    "2 2 t20 1",
		"?idle=true&nsqds=none":        "21 20 t01 0",
	} {
		o := ask(query)
		got := fmt.Sprintf("%d %d %s %d", o.Topics.Found, len(o.Topics.Rows), o.Topics.Rows[0].Topic, len(o.Nsqds.Rows))
		if got != want || o.Status.Name != "r1" {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	if n := ask("").Nsqds.Rows[0]; n.SilentMS <= 0 || n.Sessions[0].Replica != "r1" {
		t.Errorf("nsqd %+v", n)
	}
	if strings.Contains(log.String(), overviewPath) {
		t.Errorf("logged: %s", log)
	}
	f.readErr = api.ErrNoLeader
	if o := ask(""); o.Status.Name != "r1" || o.Topics != nil || o.Nsqds != nil {
		t.Errorf("without a registry: %+v", o)
	}
}

// A browser gets the page without a token, because it cannot send one with an address that is
// typed. All that the page shows needs one. Other clients get what nsqlookupd answers.
func TestPageNeedsNoToken(t *testing.T) {
	f := newFakeReplica(t)
	f.status = func(context.Context) api.Status { return api.Status{} }
	s := New(Config{Replica: f, Auth: authFile(t)})
	defer func() { _ = s.Close(t.Context()) }()
	for _, c := range []struct {
		path, accept string
		code         int
		body         string
	}{
		{"/", "text/html,*/*;q=0.8", http.StatusOK, "<!doctype html>"},
		{"/", "*/*", http.StatusNotFound, `{"message":"NOT_FOUND"}`},
		{overviewPath, "*/*", http.StatusUnauthorized, `{"message":"UNAUTHORIZED"`},
		{overviewPath + "?access_token=read", "*/*", http.StatusOK, `"cacert":"","auth":true,`},
	} {
		r := httptest.NewRequest(http.MethodGet, c.path, nil)
		r.Header.Set("Accept", c.accept)
		w := httptest.NewRecorder()
		s.handler.ServeHTTP(w, r)
		if w.Code != c.code || !strings.Contains(w.Body.String(), c.body) {
			t.Errorf("%s for %s: %d %.60s, want %d %s", c.path, c.accept, w.Code, w.Body, c.code, c.body)
		}
	}
}

func TestViewsRespectTheAuthFile(t *testing.T) {
	f := newFakeReplica(t)
	f.status = func(context.Context) api.Status { return api.Status{} }
	f.apply(t, fsm.CreateTopic("team-orders"))
	f.apply(t, fsm.CreateTopic("payroll"))
	s := start(t, Config{Replica: f, Auth: authFile(t)})
	for token, seesAll := range map[string]bool{"team": false, "read": true} {
		body := get(t, s, overviewPath+"?view=topics&access_token="+token).body
		if !strings.Contains(body, "team-orders") || strings.Contains(body, "payroll") != seesAll {
			t.Errorf("the token %s gets %s", token, body)
		}
		// The view of one topic does not filter, and relies on the check of the topic parameter.
		topic := get(t, s, overviewPath+"?view=topic&topic=payroll&access_token="+token)
		if (topic.code == http.StatusForbidden) == seesAll {
			t.Errorf("the token %s gets status %d for the topic payroll", token, topic.code)
		}
	}
}

func TestLookupsAreSampledUntilClose(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := start(t, Config{Replica: newFakeReplica(t)})
		for range 10 {
			get(t, s, "/lookup?topic=missing")
			get(t, s, "/topics")
		}
		time.Sleep(sampler.Interval + time.Second)
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := s.sampler.Activity().Lookups; !slices.Equal(got, []float64{2}) {
			t.Errorf("lookups per second: %v, want one sample of 2", got)
		}
	})
}
