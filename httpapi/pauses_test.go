package httpapi

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

func TestRecordPause(t *testing.T) {
	f := withTwoNsqds(t)
	s := New(Config{Replica: f})
	defer func() { _ = s.Close(t.Context()) }()
	for _, step := range []struct {
		query, want string
		recorded    []string // the ID and the partial flag of each pause
	}{
		{"id=a&node=two:4151", "MISSING_ARG_TOPIC", nil},
		{"topic=*&id=a&node=two:4151", "INVALID_ARG_TOPIC", nil},
		{"topic=orders&node=two:4151", "MISSING_ARG_ID", nil},
		{"topic=orders&id=a+b&node=two:4151", "INVALID_ARG_ID", nil},
		{"topic=orders&node=two:4151&id=" + strings.Repeat("a", 33), "INVALID_ARG_ID", nil},
		{"topic=orders&id=a", "MISSING_ARG_NODE", nil},
		{"topic=orders&id=a&node=three:4151", "NODE_NOT_FOUND", nil},
		{"topic=orders&id=a&node=two:4151&partial=perhaps", "INVALID_ARG_PARTIAL", nil},
		{"topic=orders&id=a&node=two:4151&dry_run=true", "INVALID_REQUEST", nil},
		{"topic=orders&id=a&node=two:4151", "", []string{"a false"}},
		{"topic=orders&id=a&node=two:4151", "", []string{"a false"}},
		{"topic=orders&id=b&node=two:4150&partial=true", "", []string{"a false", "b true"}},
		{"topic=orders&id=a&undo=perhaps", "INVALID_ARG_UNDO", []string{"a false", "b true"}},
		{"topic=other&id=a&undo=true", "", []string{"a false", "b true"}},
		{"topic=orders&id=a&undo=true", "", []string{"b true"}},
	} {
		w := askFrom(s, "192.0.2.1", "POST "+api.RecordPausePath+"?"+step.query, "")
		if (w.Code == http.StatusOK) != (step.want == "") || !strings.Contains(w.Body.String(), step.want) {
			t.Errorf("%s: %d %s, want %q", step.query, w.Code, w.Body, step.want)
		}
		var recorded []string
		for _, p := range f.registry.State().Pauses() {
			recorded = append(recorded, p.ID+" "+strconv.FormatBool(p.Partial))
		}
		if !slices.Equal(recorded, step.recorded) {
			t.Errorf("after %s: the pauses are %q, want %q", step.query, recorded, step.recorded)
		}
	}
}

// The client would otherwise pause a topic that no replica would ever unpause.
func TestPauseThatIsNotRecordedIsRefused(t *testing.T) {
	f := withTwoNsqds(t)
	for i := range fsm.MaxPauses {
		f.apply(t, fsm.BeginPause(fsm.Pause{ID: strconv.Itoa(i), Topic: "other"}))
	}
	s := New(Config{Replica: f})
	defer func() { _ = s.Close(t.Context()) }()
	w := askFrom(s, "192.0.2.1", "POST "+api.RecordPausePath+"?topic=orders&id=a&node=two:4151", "")
	if w.Code != http.StatusConflict || !strings.Contains(w.Body.String(), "PAUSE_REFUSED") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestPauseIsListedOnceItsAuthorHasHadTimeToFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, since := withTwoNsqds(t), time.Now()
		f.millis = since.UnixMilli()
		s := New(Config{Replica: f})
		defer func() { _ = s.Close(t.Context()) }()
		list := func(topic string) []api.Pause {
			t.Helper()
			var got api.Pauses
			w := askFrom(s, "192.0.2.1", "GET "+api.PausesPath+"?topic="+topic, "")
			if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || got.Pauses == nil {
				t.Fatalf("%d %s: %v", w.Code, w.Body, err)
			}
			return got.Pauses
		}
		askFrom(s, "192.0.2.1", "POST "+api.RecordPausePath+"?topic=orders&id=a&node=one:4151&partial=true", "")
		time.Sleep(nsqdapi.PauseLease)
		if got := list("orders"); len(got) > 0 {
			t.Errorf("during the lease: %+v", got)
		}
		time.Sleep(time.Millisecond)
		want := []api.Pause{{
			ID:               "a",
			Topic:            "orders",
			Since:            since.UTC(),
			BroadcastAddress: "one",
			TCPPort:          4150,
			HTTPPort:         4151,
			Channels:         []string{"c"},
			Partial:          true,
		}}
		if got := list("orders"); !reflect.DeepEqual(got, want) {
			t.Errorf("after the lease: %+v, want %+v", got, want)
		}
		if got := list("other"); len(got) > 0 {
			t.Errorf("another topic has %+v", got)
		}
	})
}
