package ctl

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

const (
	deletedByAdmin = `{"index":7,"time":"2026-01-02T03:04:05.678Z","kind":"topic_deleted","topic":"orders",` +
		`"channel":"","producer":"",` +
		`"unlisted":false,"replica":"r2","address":"10.0.0.9","caller":"ci"}`
	nsqdGone = `{"index":9,"time":"2026-01-02T03:04:06Z","kind":"nsqd_disconnected","topic":"","channel":"",` +
		`"producer":"h1:4150",` +
		`"unlisted":true,"replica":"r1","address":"10.0.0.3:40000","caller":""}`
)

// inZone formats an RFC 3339 time in the local zone, as history prints it.
func inZone(t *testing.T, text string) string {
	t.Helper()
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return at.Local().Format(time.DateTime)
}

func TestHistory(t *testing.T) {
	f := serve(t, routes{"GET /cluster/history": ok(`{"index":9,"records":[` + deletedByAdmin + `,` + nsqdGone + `]}`)})
	r := &run{}
	r.do(t, "--addr", f.URL, "history", "orders", "--producer", "h1", "--kind", "topic_deleted",
		"--limit", "2").want(t, 0,
		inZone(t, "2026-01-02T03:04:05Z")+"  topic orders deleted by 10.0.0.9 (ci) via r2; to undo: "+
			"lookupctl --addr "+f.URL+" topic undelete orders --index 7\n"+
			inZone(t, "2026-01-02T03:04:06Z")+"  nsqd h1:4150 disconnected from r1; no longer listed\n", "")
	if got := f.asked(http.MethodGet); len(got) != 1 ||
		got[0] != "/cluster/history?kind=topic_deleted&limit=2&producer=h1&topic=orders" {
		t.Errorf("asked %q", got)
	}
	(&run{}).do(t, "--addr", f.URL, "-o", "json", "history").want(t, 0, deletedByAdmin+"\n"+nsqdGone+"\n", "")
	f.set("GET /cluster/history", reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`))
	if r := lookupctl(t, f, "history"); r.code != exitFailed {
		t.Errorf("without permission: exit code %d", r.code)
	}
}

func TestHistoryFollows(t *testing.T) {
	f := serve(t, routes{
		"GET /cluster/history?limit=50": ok(`{"index":7,"records":[` + deletedByAdmin + `]}`),
		"GET /cluster/history": inOrder(reply(http.StatusServiceUnavailable, `{"message":"NOT_READY"}`),
			ok(`{"index":5,"records":[]}`), ok(`{"index":9,"records":[`+nsqdGone+`]}`), hang),
	})
	ctx, cancel := context.WithCancel(t.Context())
	r := &run{ctx: ctx}
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.do(t, "--addr", f.URL, "-o", "json", "history", "-f")
	}()
	eventually.True(t, patience, "the request after the last change", func() error {
		if asked := f.asked(http.MethodGet); len(asked) == 0 || !strings.Contains(asked[len(asked)-1], "index=9") {
			return fmt.Errorf("asked %q", asked)
		}
		return nil
	})
	cancel()
	<-done
	if r.code != 0 || r.stdout.String() != deletedByAdmin+"\n"+nsqdGone+"\n" ||
		!strings.Contains(r.stderr.String(), "retrying") {
		t.Errorf("code %d, printed %q and %q", r.code, r.stdout.String(), r.stderr.String())
	}
	if asked := f.asked(http.MethodGet); !strings.Contains(asked[len(asked)-2], "index=7") {
		t.Errorf("requests after a failover to a lagging replica: %q, want index=7", asked)
	}
	if second := f.asked(http.MethodGet)[1]; !strings.HasSuffix(second, "&wait=5s") {
		t.Errorf("%s does not wait for half of the timeout", second)
	}
}

// Each kind of record has its own description.
func TestDescribeRecord(t *testing.T) {
	seen := map[string]bool{}
	for i, name := range history.Kinds() {
		r := history.Record{
			Kind:     history.Kind(i + 1),
			Topic:    "t",
			Producer: history.Producer{Address: "h1", Port: 4150},
			Replica:  "r1",
		}
		if strings.HasPrefix(name, "channel") {
			r.Channel = "c"
		}
		text := describeRecord(r)
		if seen[text] || strings.Contains(text, "newer lookupctl") {
			t.Errorf("%s: %s", name, text)
		}
		seen[text] = true
	}
}

func TestHistoryFollowPausesAfterAFailure(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := serve(t, routes{
			"GET /cluster/history?limit=50": ok(`{"index":7,"records":[]}`),
			"GET /cluster/history":          reply(http.StatusServiceUnavailable, `{"message":"NOT_READY"}`),
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r := &run{ctx: ctx, settings: func(s *settings) { s.pollEvery = 100 * time.Millisecond }}
		r.do(t, "--addr", f.URL, "history", "-f")
		if n := len(f.asked(http.MethodGet)); n < 2 || n > 50 {
			t.Errorf("%d requests in a second", n)
		}
	})
}
