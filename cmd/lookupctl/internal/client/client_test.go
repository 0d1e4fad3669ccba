package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// replicas serves each host with its handler, without a network. The host "mute" never responds, and
// any other host refuses connections.
type replicas map[string]http.HandlerFunc

func (all replicas) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Host == "mute" {
		return nil, io.EOF
	} else if all[r.Host] == nil {
		return nil, &net.OpError{Op: "dial", Err: errors.New("refused")}
	}
	w := httptest.NewRecorder()
	if r.Method != http.MethodHead {
		all[r.Host](w, r)
	}
	return w.Result(), nil
}

func (all replicas) client(hosts ...string) *Client {
	var bases []string
	for _, host := range hosts {
		bases = append(bases, "http://"+host)
	}
	out := &output.Printer{Stderr: io.Discard}
	c := New(bases, Credentials{}, Options{Timeout: time.Minute, Limit: 1 << 10, Out: out})
	c.HTTP.Transport = all
	return c
}

func reply(code int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code)
		io.WriteString(w, body)
	}
}

func TestErrorAfterFailover(t *testing.T) {
	all := replicas{
		"local":  reply(503, `{"message":"NOT_COMMITTED","reason":"`+api.ErrLocalOnly.Error()+`"}`),
		"denied": reply(403, `{"message":"FORBIDDEN"}`),
	}
	for hosts, want := range map[string]string{
		"mute down":    "may still be applied",
		"down":         "check that raftlookupd is running",
		"local denied": "FORBIDDEN",
	} {
		err := all.client(strings.Fields(hosts)...).Do(t.Context(), http.MethodPost, "/any", nil, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", hosts, err)
		}
	}
}

func TestNextRequestStartsAtTheReplicaThatResponded(t *testing.T) {
	all := replicas{
		"ok":       reply(200, ""),
		"absent":   reply(404, `{"message":"TOPIC_NOT_FOUND"}`),
		"denied":   reply(403, `{"message":"FORBIDDEN"}`),
		"closed":   reply(503, `{"message":"CLOSED"}`),
		"proxy404": reply(404, "<html>"),
		"proxy502": reply(502, "<html>"),
	}
	for second, want := range map[string]string{
		"ok":       "ok",
		"absent":   "absent",
		"denied":   "denied",
		"closed":   "mute",
		"proxy404": "mute",
		"proxy502": "mute",
	} {
		c := all.client("mute", second)
		c.StayAfterRejection()
		if c.Do(t.Context(), http.MethodGet, "/any", nil, nil); c.Serving() != "http://"+want {
			t.Errorf("after %s, the next request starts at %s", second, c.Serving())
		}
	}
	// A replica that was briefly unavailable may well accept what the next one has rejected.
	c := all.client("closed", "denied")
	c.StayAfterRejection()
	if c.Do(t.Context(), http.MethodGet, "/any", nil, nil); c.Serving() != "http://closed" {
		t.Errorf("after a 503 and a 403, the next request starts at %s", c.Serving())
	}
}

func TestIsNsqlookupd(t *testing.T) {
	for info, want := range map[string]bool{
		`{"version":"1.3.0"}`:                               true,
		`{"version":"1.3.0","raftlookupd_version":"1.0.0"}`: false,
		`{"data":{"version":"0.3.8"}}`:                      true,
		`{"status":"maintenance"}`:                          false,
		"<html>":                                            false,
	} {
		if got := (replicas{"a": reply(200, info)}).client("a").IsNsqlookupd(t.Context(), "http://a"); got != want {
			t.Errorf("%s: %t", info, got)
		}
	}
}

func TestResponseLimit(t *testing.T) {
	for size, want := range map[int]bool{1 << 10: true, 1<<10 + 1: false} {
		c := replicas{"a": reply(200, fmt.Sprintf("%-*s", size, `{"topics":[]}`))}.client("a")
		if _, err := c.Topics(t.Context(), ""); (err == nil) != want {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestOnlyAWriteCountsAsPosted(t *testing.T) {
	c := replicas{"a": reply(200, "")}.client("a")
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		if c.Do(t.Context(), method, "/any", nil, nil); c.Posted.Load() != (method == http.MethodPost) {
			t.Errorf("after a %s, Posted is %t", method, c.Posted.Load())
		}
	}
}

func TestKindsOfErrors(t *testing.T) {
	for _, c := range []struct {
		err                     ResponseError
		canRetry, isUnavailable bool
	}{
		{ResponseError{status: 399}, false, false},
		{ResponseError{status: 400, path: ApplyPath, Code: "INVALID_REQUEST"}, true, true},
		{ResponseError{status: 400, path: ApplyPath, Code: "INVALID_ARG_TOPIC"}, false, true},
		{ResponseError{status: 400, path: DrainPath, Code: "INVALID_REQUEST"}, false, true},
		{ResponseError{status: 500}, false, false},
	} {
		if CanRetry(&c.err) != c.canRetry || IsUnavailableRoute(&c.err) != c.isUnavailable {
			t.Errorf("%+v", c)
		}
	}
}

func TestUploadStartsAgainAtTheNextReplica(t *testing.T) {
	var got string
	all := replicas{
		"a": func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			reply(503, `{"message":"NO_LEADER","reason":"-"}`)(w, r)
		},
		"b": func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			got = fmt.Sprintf("%s %d %s", body, r.ContentLength, r.Header.Get("Expect"))
		},
	}
	var n atomic.Int64
	file := io.NewSectionReader(strings.NewReader("file"), 0, 4)
	err := all.client("a", "b").Upload(t.Context(), "/cluster/restore", nil, file, &n, nil)
	if err != nil || got != "file 4 100-continue" || n.Load() != 4 {
		t.Errorf("it received %q, and %d bytes were counted: %v", got, n.Load(), err)
	}
}

func TestConnectionsLostSince(t *testing.T) {
	for records, want := range map[string]bool{
		"":                                false,
		`{"time":"2024-02-29T12:00:00Z"}`: false,
		`{"time":"2024-02-29T12:00:01Z"}`: true,
	} {
		c := replicas{"a": reply(200, `{"records":[`+records+`]}`)}.client("a")
		if c.ConnectionsLostSince(t.Context(), time.Date(2024, 2, 29, 12, 0, 0, 0, time.UTC)) != want {
			t.Errorf("%s: not %t", records, want)
		}
	}
}

func TestConcurrencyIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		Concurrently(t.Context(), make([]int, MaxConcurrent+1), func(context.Context, int) error {
			time.Sleep(time.Second)
			return nil
		})
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("it took %s", took)
		}
	})
}
