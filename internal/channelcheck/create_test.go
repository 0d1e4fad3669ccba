package channelcheck

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// calm is a Session that does nothing.
type calm struct{}

func (calm) Register(string, string) (bool, error)   { return false, nil }
func (calm) Unregister(string, string) (bool, error) { return false, nil }
func (calm) Ping()                                   {}
func (calm) Close()                                  {}
func (calm) Detach()                                 {}

// fixture provides a fake nsqd with an in-memory HTTP API.
type fixture struct {
	Session
	t    *testing.T
	pass func(time.Duration) // lets time pass

	mu      sync.Mutex
	status  int
	lost    bool // makes reads of the registry fail
	created []string
	log     bytes.Buffer
}

func (f *fixture) RoundTrip(r *http.Request) (*http.Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.status == 0 {
		return nil, errors.New("connection refused")
	}
	if f.status == http.StatusOK {
		f.created = append(f.created, r.URL.Host+" "+r.URL.Query().Get("topic")+" "+r.URL.Query().Get("channel"))
	}
	return &http.Response{
		StatusCode: f.status,
		Status:     http.StatusText(f.status),
		Body:       io.NopCloser(strings.NewReader("")),
		Request:    r,
	}, nil
}

func (f *fixture) registry(context.Context) (func(string) []string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lost {
		return nil, errors.New("no leader")
	}
	return func(topic string) []string {
		return map[string][]string{"orders": {"audit", "billing", "tail#ephemeral"}, "clicks": {"count"}}[topic]
	}, nil
}

func (f *fixture) set(status int, lost bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status, f.lost = status, lost
}

func (f *fixture) registers(topic string, channels ...string) {
	for _, c := range channels {
		if _, err := f.Register(topic, c); err != nil {
			f.t.Error(err)
		}
	}
}

// expect compares what was created since the last call, after some time.
func (f *fixture) expect(after time.Duration, want ...string) {
	f.t.Helper()
	f.pass(after)
	f.mu.Lock()
	defer f.mu.Unlock()
	slices.Sort(f.created)
	if !slices.Equal(f.created, want) {
		f.t.Errorf("created %q, want %q", f.created, want)
	}
	f.created = nil
}

// withNsqd runs a test with a session of an nsqd.
func withNsqd(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, status: http.StatusOK, pass: func(d time.Duration) { time.Sleep(d); synctest.Wait() }}
		c := New(Config{
			Logger:   slog.New(slog.NewTextHandler(&f.log, nil)),
			Counters: &counters.Set{},
			Registry: f.registry,
		})
		c.creator.nsqds.HTTP.Transport = f
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- c.Run(ctx) }()
		f.Session = c.Watch("n1:4151", calm{})
		test(f)
		stop()
		<-ended
	})
}

func TestLackingChannelsAreCreated(t *testing.T) {
	withNsqd(t, func(f *fixture) {
		f.registers("orders", "")
		f.registers("clicks", "", "count")
		f.registers("unknown", "")
		f.expect(settleTime - time.Millisecond)
		f.expect(settleTime/5, "n1:4151 orders audit", "n1:4151 orders billing")
		f.registers("orders", "audit", "billing") // The nsqd registers the newly created channels.
		f.expect(time.Minute)
		if _, err := f.Unregister("orders", "audit"); err != nil { // The channel was deleted on the nsqd.
			t.Error(err)
		}
		f.registers("orders", "billing")
		f.expect(time.Minute)
		if _, err := f.Unregister("orders", ""); err != nil {
			t.Error(err)
		}
		f.registers("orders", "", "audit") // The topic is created again.
		f.expect(2*settleTime, "n1:4151 orders billing")
	})
}

// While an nsqd is still registering its channels one by one, none of them is created on it.
func TestCreationWaitsForTheLastRegister(t *testing.T) {
	withNsqd(t, func(f *fixture) {
		f.registers("orders", "other")
		f.expect(settleTime * 9 / 10)
		f.registers("orders", "audit")
		f.expect(settleTime * 9 / 10)
		f.registers("orders", "billing")
		f.expect(time.Minute)
	})
}

func TestFailuresAreLoggedOnceAndTriedAgain(t *testing.T) {
	withNsqd(t, func(f *fixture) {
		f.set(0, false)
		f.registers("clicks", "")
		f.expect(time.Minute)
		if log := f.log.String(); strings.Count(log, "level=WARN") != 1 ||
			!strings.Contains(log, "connection refused") {
			t.Errorf("the log is\n%s", log)
		}
		f.set(http.StatusOK, true)
		f.expect(time.Minute)
		f.set(http.StatusOK, false)
		f.expect(retryTime+settleTime, "n1:4151 clicks count")
		f.expect(time.Minute)
	})
}

func TestTopicThatIsGoneAtTheNsqd(t *testing.T) {
	withNsqd(t, func(f *fixture) {
		f.set(http.StatusNotFound, false)
		f.registers("clicks", "")
		f.expect(settleTime * 2)
		f.set(http.StatusOK, false)
		f.expect(time.Minute)
		if strings.Contains(f.log.String(), "WARN") {
			t.Error(f.log.String())
		}
	})
}

func TestNothingIsCreatedAfterTheSession(t *testing.T) {
	for _, end := range []func(Session){Session.Close, Session.Detach} {
		withNsqd(t, func(f *fixture) {
			f.registers("orders", "")
			end(f.Session)
			f.expect(time.Minute)
		})
	}
}

func TestWithoutRegistryNothingIsWatched(t *testing.T) {
	c := New(Config{Logger: slog.New(slog.DiscardHandler)})
	defer c.creator.close()
	if s := c.Watch("n1:4151", calm{}); s != (calm{}) {
		t.Errorf("the session is wrapped in a %T", s)
	}
}

func TestAdvice(t *testing.T) {
	for want, err := range map[string]error{
		", in SSL_CERT_FILE": &url.Error{Err: &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}},
		"-broadcast-address": &tls.CertificateVerificationError{
			Err: x509.HostnameError{Certificate: &x509.Certificate{}, Host: "n1"},
		},
		"a -tls-cert that": &net.OpError{Op: "remote error", Err: errors.New("tls: certificate required")},
		"the log of":       &nsqdapi.Error{Nsqd: "n1:4151", Status: http.StatusInternalServerError},
		"reachable":        errors.New("connection refused"),
	} {
		if got := advice(fmt.Errorf("nsqd n1:4151: %w", err)); !strings.Contains(got, want) ||
			strings.Contains(got, "reachable") != (want == "reachable") {
			t.Errorf("%v: %s", err, got)
		}
	}
}
