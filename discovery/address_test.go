package discovery

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

func TestAddressThatEndsInLookup(t *testing.T) {
	for name, tt := range map[string]struct {
		address, prefix string
		pingStatus      int
	}{
		"go-nsq's URL":              {"http://r1:4161/lookup", "", http.StatusOK},
		"without a scheme":          {"r1:4161/lookup/", "", http.StatusOK},
		"behind a prefix":           {"http://r1/nsq/lookup", "/nsq", http.StatusOK},
		"behind a proxy, no /ping":  {"http://r1/lookup", "", http.StatusNotFound},
		"the prefix of a proxy":     {"http://r1/lookup", "/lookup", http.StatusOK},
		"a prefix, no /ping":        {"http://r1/lookup", "/lookup", http.StatusNotFound},
		"a prefix, with a token":    {"http://r1/lookup", "/lookup", http.StatusUnauthorized},
		"a prefix without the port": {"r1/lookup", "/lookup", http.StatusOK},
		"the name of the host":      {"http://lookup", "", http.StatusOK},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNet(t, "r1")
				net.lists(a)
				proxy := func(r *http.Request) (*http.Response, error) {
					switch route, _ := strings.CutPrefix(r.URL.Path, tt.prefix); {
					case route == "/ping":
						return fixedResponse{status: tt.pingStatus, body: http.StatusText(tt.pingStatus)}.RoundTrip(r)
					case r.URL.Path == tt.prefix+"/publishers":
						const list = `{"publishers":[{"broadcast_address":"n1","tcp_port":4150}]}`
						return fixedResponse{status: http.StatusOK, body: list}.RoundTrip(r)
					case r.URL.Path == tt.prefix+"/lookup" && !r.URL.Query().Has("topic"):
						return fixedResponse{status: http.StatusBadRequest}.RoundTrip(r)
					case r.URL.Path != tt.prefix+"/watch" && r.URL.Path != tt.prefix+"/lookup":
						return fixedResponse{status: http.StatusNotFound}.RoundTrip(r)
					default:
						r = r.Clone(r.Context())
						r.URL.Host, r.URL.Path = "r1", route
						return net.RoundTrip(r)
					}
				}
				consumer, _ := net.begin(t, func(cfg *Config) {
					cfg.Addresses = []string{tt.address}
					cfg.Client.Transport = roundTripFunc(proxy)
				})
				consumer.expect("+" + a)
				if net.followed() != "r1" {
					t.Error("there is no stream")
				}

				client := &http.Client{Transport: roundTripFunc(proxy)}
				list, err := NewPublishers(Config{Addresses: []string{tt.address}, Client: client})
				if err != nil {
					t.Fatal(err)
				}
				go func() { _ = list.Run(t.Context()) }()
				if synctest.Wait(); len(list.Addresses()) != 1 {
					t.Error("a Publishers without a topic finds no nsqd")
				}
			})
		})
	}
}

func TestInvalidAddressKeepsItsSecret(t *testing.T) {
	for _, address := range []string{
		"ftp://secret@r1", "secret:secret@r1:port", "http://user:secret/secret@r1", "http://secret/secret@r1",
		"http://secret#secret@r1", "http://secret?secret@r1", "http://user:%secret@r1", "http://r1?token=secret",
	} {
		_, err := New(Config{Topic: "t", Addresses: []string{address}})
		if err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), "r1") {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestCredentialsAreSentButNotLogged(t *testing.T) {
	var hasStreamed atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead {
			w.WriteHeader(http.StatusMethodNotAllowed)
			return
		}
		user, password, _ := r.BasicAuth()
		if user != "secret" || password != "secret/2" {
			t.Errorf("%s came from %q with %q", r.URL, user, password)
		}
		if r.URL.Path != "/watch" || hasStreamed.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(w, "event: gone\ndata: {}\n\n")
	}))
	defer server.Close()
	log, output := logged()
	cfg := Config{
		Topic:     "t",
		Addresses: []string{strings.Replace(server.URL, "//", "//secret:secret%2F2@", 1)},
		Logger:    log,
	}
	d, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	list, err := NewPublishers(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- d.Run(ctx, newFakeConsumer(t)) }()
	go func() { ended <- list.Run(ctx) }()
	for _, message := range []string{"following", "lost the connection", "cannot look up", "cannot list"} {
		eventually.True(t, time.Minute, message, func() error {
			if !strings.Contains(output(), message) {
				return fmt.Errorf("the log is:\n%s", output())
			}
			return nil
		})
	}
	cancel()
	<-ended
	<-ended
	_, _, err = publish(ctx, list)
	if all := fmt.Sprint(output(), err); strings.Contains(all, "secret") || !strings.Contains(all, server.URL) {
		t.Errorf("the log and the error are:\n%s", all)
	}
}
