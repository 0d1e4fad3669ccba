package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestWebPagesMayOnlyRead(t *testing.T) {
	s := New(Config{Replica: newFakeReplica(t)})
	send := func(method, target, origin string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, target, nil)
		r.Header.Set("Origin", origin)
		s.handler.ServeHTTP(w, r)
		return w
	}
	// The second is the request's own host, as after DNS rebinding.
	for _, origin := range []string{"https://other.example", "http://example.com", "null"} {
		for _, route := range Routes() {
			if route.Method == http.MethodGet {
				continue
			}
			w := send(route.Method, route.Path+"?topic=jobs&channel=audit", origin)
			if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "Origin") {
				t.Errorf("%s from %s: %d %s", route.Path, origin, w.Code, w.Body)
			}
		}
		w := send(http.MethodGet, "/topics", origin)
		if w.Code != http.StatusOK || strings.Contains(w.Body.String(), "jobs") {
			t.Errorf("/topics from %s: %d %s", origin, w.Code, w.Body)
		}
	}
}
