package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// A client that copies or judges the registry must be able to tell that it sees only a part of it.
func TestFilteredResponsesAreMarked(t *testing.T) {
	f := newFakeReplica(t)
	s := New(Config{Replica: f, Auth: authFile(t), Watch: WatchConfig{Interval: time.Millisecond}})
	for _, path := range []string{
		"/topics", "/topics?channels=true", "/nodes", "/publishers", "/watch", "/metrics/topics", "/sd/nsqd",
		"/cluster/status", "/cluster/history", "/cluster/nsqds", "/cluster/missing-channels", "/cluster/overview",
		"/cluster/channels", "/queues", "/metrics/queues",
	} {
		for token, want := range map[string]string{"team": "true", "any": "", "read": ""} {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond) // This ends a stream.
			r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil), httptest.NewRecorder()
			withToken(token)(r)
			s.handler.ServeHTTP(w, r)
			cancel()
			if got := w.Header().Get(api.PartialHeader); got != want {
				t.Errorf("%s for %s: status %d, header %q, want %q", path, token, w.Code, got, want)
			}
		}
	}
}
