package client

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadPassesOverAStaleView(t *testing.T) {
	for _, c := range []struct{ overlay, lastContact, want string }{
		{"true", "-1", "b"},
		{"true", "0", "a"},
		{"true", "2000", "a"},
		{"true", "2001", "b"},
		{"", "-1", "a"},
	} {
		client := replicas{
			"a": func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("X-Raftlookup-Overlay", c.overlay)
				w.Header().Set("X-Raftlookup-Last-Contact", c.lastContact)
				reply(200, `{"topics":["a"]}`)(w, r)
			},
			"b": reply(200, `{"topics":["b"]}`),
		}.client("a", "b")
		if topics, err := client.Topics(t.Context(), ""); err != nil || topics[0] != c.want {
			t.Errorf("%+v: %q, %v", c, topics, err)
		}
	}
}

// withStatus returns a replica in overlay mode that has these fields in its status, and accepts any write.
func withStatus(fields *string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == StatusPath {
			reply(200, `{"id":"1","summary":{"title":"-"},"registry":{"overlay":true},`+*fields+`}`)(w, r)
		}
	}
}

func TestWriteChoosesAReplicaThatCommits(t *testing.T) {
	for fields, want := range map[string]string{
		`"commit":{"state":"ok"}`:                    "http://a",
		`"commit":{"state":"delayed","for_ms":2000}`: "http://a",
		`"commit":{"state":"delayed","for_ms":2001}`: "http://b",
	} {
		c := replicas{"a": withStatus(&fields), "b": reply(200, "")}.client("a", "b")
		if err := c.Do(t.Context(), http.MethodPost, DrainPath, nil, nil); err != nil || c.Serving() != want {
			t.Errorf("%s: the write went to %s: %v", fields, c.Serving(), err)
		}
	}
}

func TestWritesCheckAReplicaOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fields := `"commit":{"state":"ok"}`
		c := replicas{"a": withStatus(&fields)}.client("a")
		for i, pause := range []time.Duration{0, time.Second - 1, 1} {
			time.Sleep(pause)
			err := c.Do(t.Context(), http.MethodPost, "/topic/create", nil, nil)
			if HasCode(err, "NO_LEADER") != (i == 2) {
				t.Errorf("write %d: %v", i, err)
			}
			fields = `"commit":{"state":"failing"}`
		}
	})
}

func TestReadStaysWithTheViewThatItUsed(t *testing.T) {
	c := replicas{"a": func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Raftlookup-Overlay", "true")
		w.Header().Set("X-Raftlookup-Last-Contact", "-1")
		reply(200, `{"topics":[]}`)(w, r)
	}}.client("down", "a")
	if _, err := c.Topics(t.Context(), ""); err != nil || c.Serving() != "http://a" {
		t.Errorf("%s is serving: %v", c.Serving(), err)
	}
	// A replica that commits has the last word, even if that is an error.
	c.HTTP.Transport.(replicas)["down"] = reply(404, `{"message":"TOPIC_NOT_FOUND"}`)
	if _, err := c.Topics(t.Context(), ""); !HasCode(err, "TOPIC_NOT_FOUND") {
		t.Error(err)
	}
}

func TestWriteIsNotSentToAReplicaThatIgnoresTheCheck(t *testing.T) {
	err := replicas{}.client("mute").Do(t.Context(), http.MethodPost, "/topic/create", nil, nil)
	if silent, ok := errors.AsType[*TransportError](err); !ok || silent.Sent {
		t.Error(err)
	}
}
