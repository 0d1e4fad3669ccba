package ctl

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func tokenFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(path, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// countingTokens adds the requests that carry a token to n.
func countingTokens(n *atomic.Int64, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			n.Add(1)
		}
		h(w, r)
	}
}

var requiresTLS = withHeader("Location", "https://a/", reply(308, `{"message":"TLS_REQUIRED"}`))

func TestWhoGetsTheTokenInPlaintext(t *testing.T) {
	for name, c := range map[string]struct {
		probe  http.HandlerFunc
		tokens int64
	}{
		"a replica":                         {fromNSQ(405), 1},
		"a replica that requires TLS":       {requiresTLS, 0},
		"a proxy that redirects to HTTPS":   {withHeader("Location", "https://a/", fromProxy(301)), 0},
		"an nsqlookupd":                     {fromNSQ(404), 0},
		"an nsqd that requires TLS":         {fromNSQ(403), 0},
		"a proxy that speaks only TLS":      {fromProxy(400), 0},
		"a proxy that forwards some routes": {fromProxy(404), 1},
		"a proxy that wants the token":      {fromProxy(401), 1},
	} {
		for _, path := range []string{"", "/lookupd"} {
			var tokens atomic.Int64
			a := serve(t, routes{
				"HEAD " + path + "/cluster/status": countingTokens(&tokens, c.probe),
				"GET " + path + "/topics":          countingTokens(&tokens, ok(`{"topics":[]}`)),
			})
			r := (&run{}).do(t, "--addr", a.URL+path, "--token-file", tokenFile(t), "topics")
			if r.code != 0 || tokens.Load() != c.tokens {
				t.Errorf("%s at %q got %d tokens; exit code %d, %s", name, path, tokens.Load(), r.code, &r.stderr)
			}
		}
	}
}

func TestTokenIsWithheldOnceAReplicaRequiresTLS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var tokens atomic.Int64
		a := serve(t, routes{
			"HEAD /cluster/status": lasting(time.Second, fromNSQ(405), requiresTLS),
			"GET /cluster/status":  countingTokens(&tokens, reply(503, "")),
		})
		r := &run{settings: func(s *settings) { s.pollEvery = 2 * time.Second }}
		r.do(t, "--addr", a.URL, "--token-file", tokenFile(t), "can-restart", "--wait=10s", "r1")
		if requests := len(a.asked("GET")); tokens.Load() != 1 || requests < 2 {
			t.Errorf("%d of %d requests had the token", tokens.Load(), requests)
		}
	})
}

// An operation that must not be repeated still fails over if only its probe has failed.
func TestFailedProbeSendsNothing(t *testing.T) {
	a := serve(t, routes{"HEAD /cluster/status": hangUp})
	b := serve(t, routes{"POST /cluster/transfer": ok(`{"message":"TRANSFERRED","leader":"r2"}`)})
	r := (&run{}).do(t, "--addr", a.URL+","+b.URL, "--token-file", tokenFile(t), "transfer")
	if r.code != 0 || len(a.asked("POST")) != 0 || !strings.Contains(r.stdout.String(), "r2") {
		t.Errorf("exit code %d, %s", r.code, &r.stderr)
	}
}

func TestAdviceAtAProxyThatSpeaksOnlyTLS(t *testing.T) {
	r := lookupctl(t, serve(t, routes{"GET /topics": fromProxy(400)}), "topics")
	if r.code != 1 || !strings.Contains(r.stderr.String(), "try an https:// address") {
		t.Errorf("exit code %d, %s", r.code, &r.stderr)
	}
}
