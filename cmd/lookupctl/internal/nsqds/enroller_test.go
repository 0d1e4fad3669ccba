package nsqds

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
	"testing/synctest"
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
		cluster := enroller{
			Replicas:  []replicaAddress{{"r1", "r1", true}, {"r2", "r2", true}, {"r3", "r3", false}},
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
	c := enroller{
		Replicas:  []replicaAddress{{"r1", "lb", true}, {"r2", "lb", true}},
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
	c := enroller{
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
	got, unknown := replicasAmong([]api.Member{{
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
	if want := []replicaAddress{{"r1", "h:4160", true}, {"r3", "h:4160", false}}; !slices.Equal(got, want) ||
		!slices.Equal(unknown, []string{"r2"}) {
		t.Errorf("%v, %v", got, unknown)
	}
}

// roundTripper serves requests without a network.
type roundTripper http.HandlerFunc

func (h roundTripper) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

// The nsqd's /info says n1:4150 on the machine "own". It keeps its old lookupd unless it has connected itself.
func TestOnlyItsOwnConnectionsCount(t *testing.T) {
	up := func(host string, tcp, http int, hostname string) api.Nsqd {
		sessions := slices.Repeat([]api.Session{{Replica: "r1", Hostname: hostname}}, 2)
		sessions[1].Orphan = true
		return api.Nsqd{BroadcastAddress: host, TCPPort: tcp, HTTPPort: http, Sessions: sessions}
	}
	down := func(host string, tcp, http int, hostname string) api.Nsqd {
		n := up(host, tcp, http, hostname)
		n.Sessions = n.Sessions[1:]
		return n
	}
	type all = []api.Nsqd
	for _, c := range []struct {
		name, node string
		registered all
		atN1       string // the hostname of the nsqd at n1:4151, if that is not the node, and responds
		hostname   string
		connected  bool
	}{
		{"a container", "n1:4251", all{down("n1", 4150, 4151, "a"), up("n1", 4250, 4251, "own")}, "", "", true},
		{"its neighbor", "n1:4251", all{up("n1", 4150, 4151, "a"), down("n1", 4250, 4251, "own")}, "", "", false},
		{"same hostname", "n1:4251", all{up("n1", 4150, 4151, "own"), down("n1", 4250, 4251, "own")}, "", "", false},
		{"the reverse", "n1:4251", all{down("n1", 4150, 4151, "own"), up("n1", 4250, 4251, "own")}, "", "", true},
		{"not registered", "n1:4251", all{up("n1", 4150, 4151, "a")}, "", "", false},
		{"by its inner address", "inner:4151", all{up("n1", 4150, 4151, "a")}, "a", "", false},
		{"by its inner address alone", "inner:4151", all{up("n1", 4150, 4151, "a")}, "", "", false},
		{"mapped ports", "inner:4151", all{up("n1", 4250, 4251, "own")}, "", "", true},
		{"mapped, with a neighbor", "inner:4151", all{up("n1", 4150, 4151, "own")}, "", "", false},
		{"same TCP port", "inner:4151", all{up("n1", 4250, 4351, "own")}, "", "", false},
		{"a shared name", "alias:4151", all{up("n1", 4150, 4151, "a")}, "a", "", false},
		{"a shared HTTP address", "n1:4151", all{up("n1", 4250, 4151, "a")}, "", "", false},
		{"told apart", "n1:4151", all{up("n1", 4150, 4151, "own"), down("n1", 4250, 4151, "own")}, "", "", true},
		{"not told apart", "n1:4151", all{up("n1", 4350, 4151, "own"), down("n1", 4250, 4151, "own")}, "", "", false},
		{"another port", "n1:4151", all{up("n1", 4250, 4251, "own")}, "", "", false},
		{"another host", "n1:4151", all{up("n2", 4150, 4151, "own")}, "", "", false},
		{"a translated address", "outer:80", all{up("n1", 4150, 4151, "own")}, "", "", true},
		{"translated and renamed", "outer:80", all{up("n1", 4150, 4151, "old")}, "", "old", true},
		{"renamed", "n1:4151", all{up("n1", 4150, 4151, "old")}, "", "", true},
		{"renamed, by an alias", "alias:4151", all{up("n1", 4150, 4151, "old")}, "own", "", true},
		{"a stranger has its old name", "alias:4151", all{up("n1", 4150, 4151, "old")}, "a", "", true},
		{"its old name is gone", "alias:4151", all{up("n1", 4150, 4151, "old")}, "", "", true},
		{"listed as another", "outer:4151", all{up("n1", 4150, 4151, "a")}, "", "own", false},
		{"no hostname in sessions", "outer:80", all{up("n1", 4150, 4151, "")}, "", "", true},
	} {
		f := &fakeNsqd{addresses: []string{"old"}}
		hostnames := map[string]string{"n1:4151": c.atN1}
		hostnames[c.node] = "own"
		serve := func(w http.ResponseWriter, r *http.Request) {
			switch hostname := hostnames[r.Host]; {
			case hostname == "":
				w.WriteHeader(http.StatusBadGateway)
			case r.URL.Path == "/info":
				json.NewEncoder(w).Encode(nsqdapi.Info{BroadcastAddress: "n1", TCPPort: 4150, Hostname: hostname})
			case r.URL.Path == "/config/broadcast_tcp_port" && (r.Host == "n1:4251" || r.Host == "inner:4151"):
				io.WriteString(w, "4250")
			case r.URL.Path == "/config/broadcast_http_port":
				io.WriteString(w, "4251")
			case r.URL.Path == "/config/broadcast_tcp_port":
				io.WriteString(w, "4150")
			default:
				f.ServeHTTP(w, r)
			}
		}
		cluster := enroller{
			Replicas:  []replicaAddress{{"r1", "r1", true}},
			Nsqds:     nsqdapi.Client{HTTP: &http.Client{Transport: roundTripper(serve)}},
			Connected: func(context.Context) ([]api.Nsqd, error) { return c.registered, nil },
			Hostname:  c.hostname,
		}
		_, err := cluster.Enroll(t.Context(), c.node)
		if (err == nil) != c.connected || slices.Contains(f.addresses, "old") == c.connected {
			t.Errorf("%s: the nsqd has %q: %v", c.name, f.addresses, err)
		}
		isShared := slices.Contains(
			[]string{"same TCP port", "a shared name", "not told apart", "listed as another"}, c.name)
		if err != nil && strings.Contains(err.Error(), "announces the same address") != isShared {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// A run sends five requests to the nsqd. After a failure, it must not act on what it could not read or write.
func TestEnrollStopsAtAFailedRequest(t *testing.T) {
	for failing, want := range []string{"old", "old", "old", "old r1", "old r1", "r1"} {
		f, requests := &fakeNsqd{addresses: []string{"old"}}, 0
		serve := func(w http.ResponseWriter, r *http.Request) {
			if requests++; requests == failing+1 {
				w.WriteHeader(http.StatusInternalServerError)
				return
			}
			f.ServeHTTP(w, r)
		}
		c := enroller{
			Replicas:  []replicaAddress{{"r1", "r1", true}},
			Nsqds:     nsqdapi.Client{HTTP: &http.Client{Transport: roundTripper(serve)}},
			Connected: f.connected,
		}
		n, err := c.Enroll(t.Context(), "n1:4151")
		_, isPassedOn := errors.AsType[*nsqdapi.Error](err)
		if got := strings.Join(f.addresses, " "); got != want || isPassedOn == (want == "r1") ||
			(failing > 1 && !slices.Equal(n.After, f.addresses)) {
			t.Errorf("request %d fails: the nsqd has %q, the result is %+v: %v", failing, got, n, err)
		}
	}
}

// A run without Keep is testing r1, and changes the list while this one waits.
func TestEnrollWithKeepRemovesOnlyFormerReplicas(t *testing.T) {
	for _, c := range []struct{ meanwhile, after string }{
		{"r1:1", "r1:1"},
		{"old former r1:1 r1:01 r1:001", "old r1:1 r1:01 r1:001"},
	} {
		f := &fakeNsqd{addresses: strings.Fields("old former r1:1 r1:01")}
		cluster := enroller{
			Replicas: []replicaAddress{{"r1:1", "r1:1", true}},
			Nsqds:    nsqdapi.Client{HTTP: &http.Client{Transport: roundTripper(f.ServeHTTP)}},
			Connected: func(ctx context.Context) ([]api.Nsqd, error) {
				if len(f.lists) == 0 {
					f.addresses = strings.Fields(c.meanwhile)
				}
				return f.connected(ctx)
			},
			Keep:   true,
			Former: []string{"former"},
		}
		if _, err := cluster.Enroll(t.Context(), "n1:4151"); err != nil || strings.Join(f.addresses, " ") != c.after {
			t.Errorf("%+v: the nsqd has %q: %v", c, f.addresses, err)
		}
	}
}

// The cluster first fails to respond, and then does not list the nsqd. The dead replica is never connected.
func TestEnrollWaitsForTheLiveReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, polls, names := &fakeNsqd{addresses: []string{"r1", "r2"}, unreachable: "r2"}, 0, []string{}
		c := enroller{
			Replicas: []replicaAddress{{"r1", "r1", true}, {"r2", "r2", false}, {"replaced", "r1", false}},
			Nsqds:    nsqdapi.Client{HTTP: &http.Client{Transport: roundTripper(f.ServeHTTP)}},
			Connected: func(ctx context.Context) ([]api.Nsqd, error) {
				switch polls++; polls {
				case 1:
					return nil, errors.New("no response")
				case 2:
					return nil, nil
				}
				all, err := f.connected(ctx)
				all[1].Sessions[0].Hostname, all[1].Sessions[1].Hostname = "h", "h" // Its /info has none.
				return all, err
			},
			Patience:   time.Minute,
			PollEvery:  time.Second,
			Identified: func(_ string, as api.Nsqd) { names = append(names, as.BroadcastAddress) },
		}
		_, err := c.Enroll(t.Context(), "outer:80")
		if err != nil || polls != 3 || !slices.Equal(names, []string{"n1"}) {
			t.Errorf("after %d polls, it was identified as %q: %v", polls, names, err)
		}
	})
}

// The nsqd listens on port 4150, and its machine has been renamed. With a translated port, only the TCP port that it
// announces distinguishes it from a neighbor.
func TestRenamedNsqdWithATranslatedPort(t *testing.T) {
	for _, c := range []struct {
		name, node     string
		registeredHost string
		registeredPort int
		configStatus   int
		announcedPort  string
		connected      bool
	}{
		{"a mapped TCP port", "n1:4151", "n1", 6150, http.StatusOK, "6150", true},
		{"a neighbor", "n1:4151", "n1", 6150, http.StatusOK, "4150", false},
		{"another host", "n1:4151", "n2", 6150, http.StatusOK, "6150", false},
		{"at another host's address", "n2:4151", "n2", 6150, http.StatusOK, "6150", false},
		{"a tunnel", "tunnel:80", "n1", 4150, http.StatusOK, "4150", true},
		{"a tunnel to a neighbor", "tunnel:80", "n1", 4150, http.StatusOK, "6150", false},
		{"a tunnel to an old nsqd", "tunnel:80", "n1", 4150, http.StatusBadRequest, "", true},
		{"a neighbor of an old nsqd", "n1:4151", "n1", 6150, http.StatusBadRequest, "", false},
		{"a failed request", "tunnel:80", "n1", 4150, http.StatusBadGateway, "", false},
	} {
		f := &fakeNsqd{addresses: []string{"old"}}
		serve := func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/info":
				io.WriteString(w, `{"broadcast_address":"n1","tcp_port":4150,"hostname":"new"}`)
			case "/config/broadcast_tcp_port":
				w.WriteHeader(c.configStatus)
				io.WriteString(w, c.announcedPort)
			default:
				f.ServeHTTP(w, r)
			}
		}
		n := api.Nsqd{BroadcastAddress: c.registeredHost, TCPPort: c.registeredPort, HTTPPort: 4151}
		n.Sessions = []api.Session{{Replica: "r1", Hostname: "old"}}
		cluster := enroller{
			Replicas:  []replicaAddress{{"r1", "r1", true}},
			Nsqds:     nsqdapi.Client{HTTP: &http.Client{Transport: roundTripper(serve)}},
			Connected: func(context.Context) ([]api.Nsqd, error) { return []api.Nsqd{n}, nil },
		}
		_, err := cluster.Enroll(t.Context(), c.node)
		if (err == nil) != c.connected || slices.Contains(f.addresses, "old") == c.connected {
			t.Errorf("%s: the nsqd has %q: %v", c.name, f.addresses, err)
		}
	}
}

// The undo puts the old address back without dropping one that another run has added in the meantime.
func TestUndoKeepsWhatAnotherRunHasAdded(t *testing.T) {
	f := &fakeNsqd{addresses: []string{"old"}}
	c := enroller{
		Replicas: []replicaAddress{{"r1", "r1", true}},
		Nsqds:    nsqdapi.Client{HTTP: &http.Client{Transport: roundTripper(f.ServeHTTP)}},
		Connected: func(ctx context.Context) ([]api.Nsqd, error) {
			if !slices.Contains(f.addresses, "old") {
				f.addresses, f.unreachable = []string{"r1", "other"}, "r1"
			}
			return f.connected(ctx)
		},
	}
	_, err := c.Enroll(t.Context(), "n1:4151")
	if got := strings.Join(f.addresses, " "); !errors.Is(err, ErrNotConnected) || got != "old r1 other" {
		t.Errorf("the nsqd has %q: %v", got, err)
	}
}
