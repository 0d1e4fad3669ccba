package enroll

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// fakeNsqd connects immediately to every address that it is given, except the unreachable ones.
type fakeNsqd struct {
	addresses   []string
	unreachable string
	lists       []string // the address lists that it received, in order
}

func (f *fakeNsqd) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/info" {
		_, _ = io.WriteString(w, `{"broadcast_address":"n1","tcp_port":4150,"http_port":1}`)
		return
	}
	if r.Method == http.MethodPut {
		f.addresses = nil
		_ = json.NewDecoder(r.Body).Decode(&f.addresses)
		f.lists = append(f.lists, strings.Join(f.addresses, " "))
	}
	_ = json.NewEncoder(w).Encode(f.addresses)
}

// connected returns the nsqd's connections as the cluster reports them. Each replica's address is
// also its name.
func (f *fakeNsqd) connected(context.Context) ([]api.Nsqd, error) {
	n := api.Nsqd{BroadcastAddress: "n1", TCPPort: 4150, HTTPPort: 4151}
	for _, a := range f.addresses {
		n.Sessions = append(n.Sessions, api.Session{Replica: a, Orphan: a == f.unreachable})
	}
	return []api.Nsqd{{BroadcastAddress: "n2", TCPPort: 4150, Sessions: []api.Session{{Replica: "r2"}}}, n}, nil
}

func TestEnroll(t *testing.T) {
	for name, c := range map[string]struct {
		before, unreachable string
		keep                bool
		lists               string // the address lists that the nsqd should receive
		after               string
		fails               string
	}{
		"one of them":            {before: "r1", lists: "r1 r2 r3", after: "r1 r2 r3"},
		"another name":           {before: "lb", lists: "lb r1 r2 r3, r1 r2 r3", after: "r1 r2 r3"},
		"another name, and keep": {before: "lb", keep: true, lists: "lb r1 r2 r3", after: "lb r1 r2 r3"},
		"all":                    {before: "r3 r2 r1", after: "r3 r2 r1"},
		"an address that it cannot reach": {
			before:      "lb",
			unreachable: "r2",
			lists:       "lb r1 r2 r3",
			after:       "lb r1 r2 r3",
			fails:       "did not connect to r2 at r2 within 20ms, so its old addresses were kept",
		},
	} {
		f := &fakeNsqd{addresses: strings.Fields(c.before), unreachable: c.unreachable}
		server := httptest.NewServer(f)
		cluster := Cluster{
			Replicas:  []Replica{{"r1", "r1", true}, {"r2", "r2", true}, {"r3", "r3", false}},
			Nsqds:     nsqdapi.Client{HTTP: server.Client()},
			Connected: f.connected,
			Keep:      c.keep,
			Patience:  20 * time.Millisecond,
			PollEvery: time.Millisecond,
		}
		got, err := cluster.Enroll(t.Context(), strings.TrimPrefix(server.URL, "http://"))
		server.Close()
		if c.fails == "" != (err == nil) || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s: %v", name, err)
		}
		if lists := strings.Join(f.lists, ", "); lists != c.lists {
			t.Errorf("%s: it got %q, want %q", name, lists, c.lists)
		}
		if !slices.Equal(got.Before, strings.Fields(c.before)) || !slices.Equal(got.After, strings.Fields(c.after)) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestSharedAddressChangesNothing(t *testing.T) {
	f := &fakeNsqd{addresses: []string{"old"}}
	server := httptest.NewServer(f)
	defer server.Close()
	c := Cluster{
		Replicas:  []Replica{{"r1", "lb", true}, {"r2", "lb", true}},
		Nsqds:     nsqdapi.Client{HTTP: server.Client()},
		Connected: f.connected,
	}
	_, err := c.Enroll(t.Context(), strings.TrimPrefix(server.URL, "http://"))
	if err == nil || !strings.Contains(err.Error(), "-lookupd-tcp-address=lb") || len(f.lists) > 0 {
		t.Errorf("the nsqd was given %q: %v", f.lists, err)
	}
}

func TestUnknownConnections(t *testing.T) {
	f := &fakeNsqd{addresses: []string{"r1"}}
	server := httptest.NewServer(f)
	defer server.Close()
	c := Cluster{
		Nsqds:     nsqdapi.Client{HTTP: server.Client()},
		Connected: func(context.Context) ([]api.Nsqd, error) { return nil, errors.New("no answer") },
	}
	if _, err := c.Enroll(t.Context(), strings.TrimPrefix(server.URL, "http://")); err == nil ||
		!strings.Contains(err.Error(), "cannot determine") {
		t.Error(err)
	}
}

func TestReplicas(t *testing.T) {
	here := api.Addresses{TCP: "h:4160"}
	got, unknown := Replicas([]api.Member{{
		Name:      "r1",
		Role:      "leader",
		Alive:     true,
		Addresses: here,
	}, {Name: "r2", Role: "voter"},
		{Name: "r3", Role: "reader", Addresses: here}, {Name: "r4", Role: "none", Addresses: here}, {
			Name:      "r5",
			Role:      "voter",
			Leaving:   true,
			Addresses: here,
		}})
	if want := []Replica{{"r1", "h:4160", true}, {"r3", "h:4160", false}}; !slices.Equal(got, want) ||
		!slices.Equal(unknown, []string{"r2"}) {
		t.Errorf("%v, %v", got, unknown)
	}
}
