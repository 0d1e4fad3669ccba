package client

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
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
	all[r.Host](w, r)
	return w.Result(), nil
}

func (all replicas) client(hosts ...string) *Client {
	var bases []string
	for _, host := range hosts {
		bases = append(bases, "http://"+host)
	}
	out := &output.Printer{Stderr: io.Discard}
	c := New(bases, Credentials{}, Options{Timeout: time.Minute, Limit: 1 << 10, Clock: time.Now, Out: out})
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

func TestIsNsqlookupd(t *testing.T) {
	for info, want := range map[string]bool{
		`{"version":"1.3.0"}`:                               true,
		`{"version":"1.3.0","raftlookupd_version":"1.0.0"}`: false,
		"<html>": false,
	} {
		if got := (replicas{"a": reply(200, info)}).client("a").IsNsqlookupd(t.Context(), "http://a"); got != want {
			t.Errorf("%s: %t", info, got)
		}
	}
}
