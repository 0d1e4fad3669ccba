package nsqdapi

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

func TestRepairEndsItsPauseUnlessAChannelWouldLose(t *testing.T) {
	whilePaused := func(pauseBy time.Time) func(context.Context, *Repair) error {
		return func(ctx context.Context, r *Repair) error { return r.CreateWhilePaused(ctx, pauseBy) }
	}
	finish := func(topic Topic, wasPartial bool) func(context.Context, *Repair) error {
		return func(ctx context.Context, r *Repair) error { return r.Finish(ctx, topic, wasPartial) }
	}
	never := whilePaused(time.Time{})
	for name, c := range map[string]struct {
		do          func(context.Context, *Repair) error
		fails, want string
	}{
		"all is well":          {never, "", "pause a b unpause; may be paused: false"},
		"the pause fails":      {never, "pause", "pause unpause; may be paused: false"},
		"the first one fails":  {never, "a", "pause a stats unpause; may be paused: false"},
		"the second one fails": {never, "b", "pause a b; may be paused: true"},
		"the unpause fails":    {never, "unpause", "pause a b unpause; may be paused: true"},
		"the lease is over":    {whilePaused(time.Unix(1, 0)), "", "unpause; may be paused: true"},

		"finish": {
			finish(Topic{Channels: []Channel{{Name: "a"}}}, false), "", "b unpause; may be paused: false",
		},
		"finish, and one fails": {finish(Topic{}, false), "b", "a b; may be paused: true"},
		"finish a partial one":  {finish(Topic{}, true), "", "unpause; may be paused: false"},
		"the same with a backlog": {
			finish(Topic{Queue: Queue{Depth: 1}}, true), "", "a b unpause; may be paused: false",
		},
	} {
		requests := make(chan string, 10)
		nsqd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			request := r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:]
			if request == "create" {
				request = r.URL.Query().Get("channel")
			}
			if requests <- request; request == c.fails {
				w.WriteHeader(http.StatusInternalServerError)
			} else if request == "stats" {
				fmt.Fprint(w, `{"topics":[{"topic_name":"t"}]}`)
			}
		}))
		r := &Repair{API: Client{nsqd.Client()}, Nsqd: nsqd.Listener.Addr().String(), Topic: "t"}
		r.Remaining = []string{"a", "b"}
		err := c.do(t.Context(), r)
		nsqd.Close()
		close(requests)
		var sent []string
		for request := range requests {
			sent = append(sent, request)
		}
		got := fmt.Sprintf("%s; may be paused: %t", strings.Join(sent, " "), r.MayBePaused())
		if got != c.want || (slices.Contains(sent, c.fails) && err == nil) {
			t.Errorf("%s: %s, error %v; want %s", name, got, err, c.want)
		}
	}
}

func TestClientAtOneAddress(t *testing.T) {
	nsqd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/info" {
			t.Errorf("the client has followed a redirect to %s", r.URL)
			return
		}
		http.Redirect(w, r, "/elsewhere", http.StatusFound)
	}))
	defer nsqd.Close()
	at := netip.MustParseAddrPort(nsqd.Listener.Addr().String())
	client := Client{NewHTTPAt(at.Addr(), host.Host{}, certs.Files{}, time.Minute)}
	defer client.HTTP.CloseIdleConnections()
	_, err := client.Info(t.Context(), fmt.Sprint("localhost.invalid:", at.Port()))
	if err == nil || !strings.Contains(err.Error(), "302") {
		t.Errorf("error %v, want the redirect from the given address", err)
	}
}
