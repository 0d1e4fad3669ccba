package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// withoutResync is a replica whose nsqds have nothing to register again.
type withoutResync struct{ Operations }

func (withoutResync) Resync(context.Context, ...string) error { return nil }

// lookupctl creates the channel at the addresses in "missing", which must be those of listed nsqds, as the
// client reaches them.
func TestUndeleteNamesTheListedNsqdsThatLackTheChannel(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s, f := placedServer(t)
		defer func() { _ = s.Close(t.Context()) }()
		f.Operations = withoutResync{}
		holder := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "holder", TCPPort: 1, HTTPPort: 2}))
		f.apply(t, fsm.Register(holder, "t", "c"))
		f.apply(t, fsm.DeleteChannel("t", "c"))
		f.apply(t, fsm.Register(holder, "t", "c"))
		f.apply(t, fsm.Tombstone("t", "10.1.0.1:4151"))

		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/channel/undelete?topic=t&channel=c", nil)
		r.RemoteAddr = "203.0.113.9:1"
		w := httptest.NewRecorder()
		s.handler.ServeHTTP(w, r)
		for _, want := range []string{
			`"created":[]`, // The nsqd has brought the channel back already.
			`"nsqds":["holder:1"]`,
			`"missing":[{"topic":"t","channel":"c","nodes":["nsq.example.com:14151"]}]`,
		} {
			if !strings.Contains(w.Body.String(), want) {
				t.Errorf("the response %d %s lacks %s", w.Code, w.Body, want)
			}
		}
	})
}

func TestUndeleteListsEveryChannelThatAnNsqdLacks(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s, f := ownChannels(t, 1, "t")
		f.raise(t)
		session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "n000", HTTPPort: 1}))
		f.apply(t, fsm.Register(session, "t", "d"))
		f.apply(t, fsm.Register(session, "t", "e"))
		f.apply(t, fsm.DeleteTopic("t"))
		f.apply(t, fsm.Register(session, "t", "c000"))
		for topic, want := range map[string]string{
			"t": `"missing":[{"topic":"t","channel":"d","nodes":["n000:1"]},{"topic":"t","channel":"e",`,
			"u": api.ErrNoDeletion.Message,
		} {
			w := httptest.NewRecorder()
			s.handler.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/topic/undelete?topic="+topic, nil))
			if !strings.Contains(w.Body.String(), want) {
				t.Errorf("the response %d %s lacks %s", w.Code, w.Body, want)
			}
		}
	})
}
