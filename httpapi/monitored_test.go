package httpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// Load balancers and monitors send OPTIONS (HAProxy) or HEAD, and check only the status.
func TestHealthHasOneStatusForAllMethods(t *testing.T) {
	well, ill := newFakeReplica(t), newFakeReplica(t)
	ill.notReady = "is stopping"
	for name, s := range map[string]*Server{
		"ready":             New(Config{Replica: well}),
		"not ready":         New(Config{Replica: ill}),
		"with an auth file": New(Config{Replica: well, Auth: authFile(t)}),
		"with TLS":          New(Config{Replica: ill, TLSRequired: true}),
	} {
		defer func() { _ = s.Close(t.Context()) }()
		ask := func(method, path string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			s.handler.ServeHTTP(w, httptest.NewRequest(method, path, nil))
			return w
		}
		for _, path := range []string{"/readyz", "/readyz?verbose", "/livez", "/metrics"} {
			want := ask(http.MethodGet, path).Code
			for _, method := range []string{http.MethodHead, http.MethodOptions} {
				if got := ask(method, path).Code; got != want {
					t.Errorf("%s: %s %s returned %d, but GET returned %d", name, method, path, got, want)
				}
			}
		}
		if got := ask(http.MethodOptions, "/readyz").Header().Get("Allow"); got != "GET, HEAD, OPTIONS" {
			t.Errorf("%s: Allow %q", name, got)
		}
		if got := ask(http.MethodHead, "/ping").Code; got != http.StatusMethodNotAllowed { // as in nsqlookupd
			t.Errorf("%s: HEAD /ping returned %d", name, got)
		}
	}
}
