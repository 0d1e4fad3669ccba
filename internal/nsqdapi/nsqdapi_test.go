package nsqdapi

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// The end-to-end tests cover real nsqds. This test covers responses that a real nsqd does not send.
func TestUnusualResponses(t *testing.T) {
	var asked string
	status, body := http.StatusOK, ""
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent, _ := io.ReadAll(r.Body)
		asked = fmt.Sprintf("%s %s %s", r.Method, r.URL, sent)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	defer server.Close()
	nsqd := strings.TrimPrefix(server.URL, "http://")
	c := Client{server.Client()}

	body = `["a:4160","b:4160"]`
	if got, err := c.Lookupds(t.Context(), nsqd); err != nil || !slices.Equal(got, []string{"a:4160", "b:4160"}) {
		t.Errorf("%q, %v", got, err)
	}
	if err := c.SetLookupds(t.Context(), nsqd, []string{"c:4160"}); err != nil ||
		asked != `PUT /config/nsqlookupd_tcp_addresses ["c:4160"]` {
		t.Errorf("request = %s, %v", asked, err)
	}
	body = ""
	if err := c.CreateChannel(t.Context(), nsqd, "t#ephemeral", "c"); err != nil ||
		asked != "POST /channel/create?channel=c&topic=t%23ephemeral " {
		t.Errorf("request = %s, %v", asked, err)
	}
	body = "<html>"
	if _, err := c.Info(t.Context(), nsqd); err == nil ||
		!strings.Contains(err.Error(), "check that this is an nsqd's HTTP address") {
		t.Errorf("of another server: %v", err)
	}
	for _, body = range []string{"<html>", `{"status":"maintenance"}`} {
		_, _, err := c.Topic(t.Context(), nsqd, "t")
		for request, err := range map[string]error{
			"Topic":         err,
			"CreateChannel": c.CreateChannel(t.Context(), nsqd, "t", "c"),
			"SetPaused":     c.SetPaused(t.Context(), nsqd, "t", false),
		} {
			if err == nil {
				t.Errorf("%s took a proxy's %s for an nsqd's response", request, body)
			}
		}
	}
	for _, body = range []string{`{"topics":[]}`, `{"health":"OK","topics":null}`} {
		if _, exists, err := c.Topic(t.Context(), nsqd, "t"); exists || err != nil {
			t.Errorf("Topic with %s: %t, %v", body, exists, err)
		}
	}
	status, body = http.StatusNotFound, `{"message":"TOPIC_NOT_FOUND"}`
	var rejected *Error
	if err := c.CreateChannel(t.Context(), nsqd, "t", "c"); !errors.As(err, &rejected) ||
		rejected.Status != 404 || rejected.Message != "TOPIC_NOT_FOUND" {
		t.Errorf("of a topic that is gone: %v", err)
	}
	if _, err := c.Info(t.Context(), "evil.example/path?x="); err == nil {
		t.Error("Info accepted an invalid address")
	}
}

// Operators copy an nsqd's name from lookupctl's output, and that has the TCP port.
func TestTCPPortIsNamedAsTheCause(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	go func() {
		if conn, err := l.Accept(); err == nil {
			_, _ = conn.Read(make([]byte, 4096))
			_, _ = io.WriteString(conn, "\x00\x00\x00\x12\x00\x00\x00\x01E_BAD_PROTOCOL")
			_ = conn.Close()
		}
	}()
	_, err = Client{HTTP: &http.Client{}}.Info(t.Context(), l.Addr().String())
	if err == nil || !strings.Contains(err.Error(), "this is a TCP port; use the nsqd's HTTP port") {
		t.Errorf("error = %v", err)
	}
}
