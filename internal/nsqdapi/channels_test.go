package nsqdapi

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// scriptedNsqd gives the same response to every request, without a network.
type scriptedNsqd struct {
	status   int
	body     string
	requests []string
}

func (n *scriptedNsqd) RoundTrip(r *http.Request) (*http.Response, error) {
	n.requests = append(n.requests, r.Method+" "+r.URL.RequestURI())
	w := httptest.NewRecorder()
	w.WriteHeader(n.status)
	_, err := w.WriteString(n.body)
	return w.Result(), err
}

func (n *scriptedNsqd) client() Client { return Client{&http.Client{Transport: n}} }

// An old nsqd lists all its topics and clients, which may exceed the limit of other responses.
func TestTopicInLargeStats(t *testing.T) {
	nsqd := &scriptedNsqd{status: http.StatusOK}
	nsqd.body = `{"topics":[{"topic_name":"other"},` + strings.Repeat(" ", maxResponse) +
		`{"topic_name":"orders","paused":true,"depth":7,"channels":[{"channel_name":"billing"}]}]}`
	got, found, err := nsqd.client().Topic(t.Context(), "nsqd:4151", "orders")
	if err != nil || !found || !got.Paused || got.Depth != 7 || len(got.Lacking([]string{"billing"})) > 0 {
		t.Errorf("topic %+v, found %t, error %v", got, found, err)
	}
	if _, err := nsqd.client().Info(t.Context(), "nsqd:4151"); err == nil {
		t.Error("Info has read a response that exceeds its limit")
	}
}

func TestSetPaused(t *testing.T) {
	nsqd := &scriptedNsqd{status: http.StatusOK}
	for _, paused := range []bool{true, false} {
		if err := nsqd.client().SetPaused(t.Context(), "nsqd:4151", "t#ephemeral", paused); err != nil {
			t.Error(err)
		}
	}
	want := []string{"POST /topic/pause?topic=t%23ephemeral", "POST /topic/unpause?topic=t%23ephemeral"}
	if !slices.Equal(nsqd.requests, want) {
		t.Errorf("requests %q, want %q", nsqd.requests, want)
	}
}

// A 404 alone may come from a proxy, while the topic exists and is still paused.
func TestIsTopicGone(t *testing.T) {
	for body, want := range map[string]bool{
		`{"message":"TOPIC_NOT_FOUND"}`: true,
		`{"message":"NOT_FOUND"}`:       false,
		`<html>`:                        false,
	} {
		nsqd := &scriptedNsqd{status: http.StatusNotFound, body: body}
		err := nsqd.client().SetPaused(t.Context(), "nsqd:4151", "orders", false)
		if got := IsTopicGone(fmt.Errorf("unpause: %w", err)); got != want {
			t.Errorf("%s: got %t for the error %v", body, got, err)
		}
	}
	if IsTopicGone(nil) || IsTopicGone(errors.New("connection refused")) {
		t.Error("the topic counts as gone although no nsqd has said so")
	}
}
