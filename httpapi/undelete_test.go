package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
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
			`"nsqds":["holder:1"]`,
			`"missing":[{"topic":"t","channel":"c","nodes":["nsq.example.com:14151"]}]`,
		} {
			if !strings.Contains(w.Body.String(), want) {
				t.Errorf("the response %d %s lacks %s", w.Code, w.Body, want)
			}
		}
	})
}
