package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/channelcheck"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

func TestOnlyNsqdsFetchIsExemptFromTLS(t *testing.T) {
	path := filepath.Join(t.TempDir(), "auth.toml")
	const entry = "[[entry]]\nname = 'nsqds'\nnetwork = '192.0.2.0/24'\nmay = ['read']\ntopics = ['a*']\n"
	if err := os.WriteFile(path, []byte(entry), 0o600); err != nil {
		t.Fatal(err)
	}
	rules, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	fromIPv6 := func(r *http.Request) { r.RemoteAddr = "[2001:db8::5]:1" }
	for _, c := range []struct {
		request string
		change  func(*http.Request)
		rules   *auth.File
		exempt  bool
	}{
		{"GET /channels?topic=a", nil, nil, true},
		{"GET /channels?topic=a%23ephemeral", nil, nil, true},
		{"GET /channels?topic=a", nil, rules, true},
		{"GET /channels?topic=b", nil, rules, false},
		{"GET /channels?topic=a", fromIPv6, rules, false},
		{"GET /channels?topic=a", withToken("secret"), nil, false},
		{"GET /channels?topic=a", func(r *http.Request) { r.SetBasicAuth("secret", "") }, nil, false},
		{"GET /channels?topic=a&access_token=secret", nil, nil, false},
		{"GET /channels?topic=a&access_token=se;cret", nil, nil, false},
		{"GET /channels?topic=a&consistency=local", nil, nil, false},
		{"GET /channels?topic=a&topic=*", nil, nil, false},
		{"GET /channels?topic=*", nil, nil, false},
		{"GET /channels?topic=%2A", nil, nil, false},
		{"GET /channels", nil, nil, false},
		{"POST /channels?topic=a", nil, nil, false},
		{"GET /lookup?topic=a", nil, nil, false},
	} {
		status := func(cfg Config) int {
			method, target, _ := strings.Cut(c.request, " ")
			w, r := httptest.NewRecorder(), httptest.NewRequest(method, target, nil)
			if c.change != nil {
				c.change(r)
			}
			cfg.Replica, cfg.Auth = newFakeReplica(t), c.rules
			New(cfg).handler.ServeHTTP(w, r)
			return w.Code
		}
		want := http.StatusPermanentRedirect
		if got := status(Config{TLSRequired: true}); got != want {
			t.Errorf("%s without the exemption: %d", c.request, got)
		}
		if c.exempt {
			want = http.StatusOK
		}
		if got := status(Config{TLSRequired: true, TLSExemptNsqd: true}); got != want {
			t.Errorf("%s: got %d, want %d", c.request, got, want)
		}
		reported := false
		status(Config{TLSExemptNsqd: true, OnPlainRequest: func(*http.Request) { reported = true }})
		if reported == c.exempt {
			t.Errorf("%s: reported as a plain request: %t", c.request, reported)
		}
	}
}

func TestRegisteredNsqdMayFetchChannels(t *testing.T) {
	path := filepath.Join(t.TempDir(), "auth.toml")
	const entries = `entry = [
		{name = "anonymous", may = ["read"], topics = ["public"]},
		{name = "team", network = "10.1.0.0/16", may = ["read"], topics = ["a*"]},
		{name = "expired", network = "10.2.0.0/16", may = ["read"], topics = ["a*"], not_after = 2001-01-01},
		{name = "writers", network = "10.3.0.0/16", may = ["write"]},
	]`
	if err := os.WriteFile(path, []byte(entries), 0o600); err != nil {
		t.Fatal(err)
	}
	rules, err := auth.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	isNsqd := func(ip netip.Addr) bool { return ip.As4()[3] == 1 }
	for _, c := range []struct {
		from, target string
		isServed     bool
	}{
		{"10.0.0.1", "/channels?topic=b", true},
		{"10.3.0.1", "/channels?topic=b", true},
		{"10.1.0.1", "/channels?topic=a", true},
		{"10.2.0.1", "/channels?topic=a", true},
		{"10.1.0.1", "/channels?topic=b", false},
		{"10.2.0.1", "/channels?topic=b", false},
		{"10.0.0.2", "/channels?topic=b", false},
		{"10.0.0.1", "/channels?topic=*", false},
		{"10.0.0.1", "/channels?topic=b&access_token=wrong", false},
		{"10.0.0.1", "/lookup?topic=b", false},
	} {
		for _, required := range []bool{false, true} {
			cfg := Config{Replica: newFakeReplica(t), Auth: rules, IsNsqd: isNsqd}
			cfg.TLSRequired, cfg.TLSExemptNsqd = required, true
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, c.target, nil)
			r.RemoteAddr = c.from + ":1"
			if New(cfg).handler.ServeHTTP(w, r); (w.Code == http.StatusOK) != c.isServed {
				t.Errorf("%+v, with TLS required = %t: status %d", c, required, w.Code)
			}
		}
	}
}

func TestProbeIsRedirectedBeforeTLSIsRequired(t *testing.T) {
	s := New(Config{Replica: newFakeReplica(t), OnPlainRequest: func(*http.Request) { t.Error("it is reported") }})
	for scheme, want := range map[string]int{"http": http.StatusPermanentRedirect, "https": http.StatusOK} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, scheme+"://balancer/topics", nil)
		r.Header.Set("User-Agent", api.TLSProbeAgent)
		if s.handler.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%s: got %d, want %d", scheme, w.Code, want)
		}
	}
}

// Without the exemption, a client may follow the redirect with a certificate, so it is not rejected yet.
func TestWhyARedirectedFetchFailed(t *testing.T) {
	rules := authFile(t)
	for exempt, want := range map[bool]string{false: "tls", true: "permission"} {
		synctest.Test(t, func(t *testing.T) {
			var counted counters.Set
			check := channelcheck.New(channelcheck.Config{
				Logger:   slog.New(slog.DiscardHandler),
				Counters: &counted,
				Nsqds: func() map[netip.Addr]string {
					return map[netip.Addr]string{netip.MustParseAddr("192.0.2.1"): "nsqd"}
				},
			})
			go func() { _ = check.Run(t.Context()) }()
			cfg := Config{Replica: newFakeReplica(t), Auth: rules, Channels: check, TLSRequired: true}
			cfg.TLSExemptNsqd = exempt
			New(cfg).handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/channels?topic=t", nil))
			time.Sleep(10 * time.Second)
			if got := counted.List(); len(got) != 1 || got[0].Values[0] != want {
				t.Errorf("with exempt = %t: counted %v, want %s", exempt, got, want)
			}
		})
	}
}
