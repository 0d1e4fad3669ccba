package discovery

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// tokenServer is a server that lists the nsqd a, and counts the plain requests with credentials.
type tokenServer struct {
	// intercept returns a response of its own, or nil to let the request through.
	intercept func(*http.Request) http.RoundTripper
	// needsToken makes the server reject a request without credentials.
	needsToken bool
	exposed    atomic.Int64
}

func (s *tokenServer) RoundTrip(r *http.Request) (*http.Response, error) {
	hasToken := r.Header.Get("Authorization") != ""
	if hasToken && r.URL.Scheme == "http" {
		s.exposed.Add(1)
	}
	const list = `[{"broadcast_address":"a","tcp_port":4150}]`
	switch own := s.intercept(r); {
	case own != nil:
		return own.RoundTrip(r)
	case r.Method == http.MethodHead:
		return fixedResponse{status: http.StatusMethodNotAllowed}.RoundTrip(r)
	case s.needsToken && !hasToken:
		return fixedResponse{status: http.StatusUnauthorized}.RoundTrip(r)
	}
	const body = `{"producers":` + list + `,"publishers":` + list + `}`
	return fixedResponse{status: http.StatusOK, body: body}.RoundTrip(r)
}

// redirectTo returns an intercept function that redirects the requests with any other scheme.
func redirectTo(scheme string) func(*http.Request) http.RoundTripper {
	return func(r *http.Request) http.RoundTripper {
		if r.URL.Scheme == scheme {
			return nil
		}
		to := *r.URL
		to.Scheme = scheme
		return fixedResponse{status: http.StatusTemporaryRedirect, header: "Location: " + to.String()}
	}
}

// nsqlookupdAt returns an intercept function for an nsqlookupd that a proxy serves under a prefix.
func nsqlookupdAt(prefix string) func(*http.Request) http.RoundTripper {
	return func(r *http.Request) http.RoundTripper {
		switch route, isForwarded := strings.CutPrefix(r.URL.Path, prefix); {
		case !isForwarded:
			return fixedResponse{status: http.StatusNotFound}
		case route == "/lookup", route == "/ping":
			return nil
		}
		return fixedResponse{status: http.StatusNotFound, header: "X-NSQ-Content-Type: nsq; version=1.0"}
	}
}

func TestWhoGetsTheTokenInPlaintext(t *testing.T) {
	nothing := func(*http.Request) http.RoundTripper { return nil }
	for name, c := range map[string]struct {
		address, token          string
		intercept               func(*http.Request) http.RoundTripper
		needsToken, wantExposed bool
		lacksPublishers         bool
	}{
		"a plain replica": {
			address: "r1:4161", token: "secret", intercept: nothing, needsToken: true, wantExposed: true,
		},
		"a plain replica, with a user name": {
			address: "http://secret@r1:4161", intercept: nothing, needsToken: true, wantExposed: true,
		},
		"TLS is required": {
			address: "r1:4161", token: "secret", intercept: redirectTo("https"), needsToken: true,
		},
		"TLS is required, with a user name and no port": {
			address: "secret@r1", intercept: redirectTo("https"), needsToken: true,
		},
		"a redirect away from HTTPS": {
			address: "https://r1:4161", token: "secret", intercept: redirectTo("http"),
		},
		"an nsqlookupd": {
			address: "r1:4161", token: "secret", intercept: nsqlookupdAt(""), lacksPublishers: true,
		},
		"an nsqlookupd behind a prefix": {
			address: "http://r1/nsq", token: "secret", intercept: nsqlookupdAt("/nsq"), lacksPublishers: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := &tokenServer{intercept: c.intercept, needsToken: c.needsToken}
				cfg := Config{Addresses: []string{c.address}, Token: c.token, Client: &http.Client{Transport: server}}
				consumer, _ := newNet(t).begin(t, func(own *Config) {
					own.Addresses, own.Token, own.Client = cfg.Addresses, cfg.Token, cfg.Client
				})
				list, err := NewPublishers(cfg)
				if err != nil {
					t.Fatal(err)
				}
				go func() { _ = list.Run(t.Context()) }()
				time.Sleep(time.Minute)
				consumer.expect("+" + a)
				if got := list.Addresses(); (len(got) == 0) != c.lacksPublishers {
					t.Errorf("the publishers are %v", got)
				}
				if n := server.exposed.Load(); (n > 0) != c.wantExposed {
					t.Errorf("%d plain requests had the credentials", n)
				}
			})
		})
	}
}
