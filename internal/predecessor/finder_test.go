package predecessor

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

var (
	ownIP   = netip.MustParseAddr("::1") // Nothing listens there.
	otherIP = netip.MustParseAddr("127.0.0.1")
	discard = slog.New(slog.DiscardHandler)
)

// serve returns the address of a server on otherIP that responds with the bodies, by request URI.
// PORT in a body stands for its port.
func serve(t *testing.T, bodies map[string]string) netip.AddrPort {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, known := bodies[r.URL.RequestURI()]
		if !known {
			w.WriteHeader(http.StatusNotFound)
		}
		_, port, _ := strings.Cut(r.Host, ":")
		_, _ = io.WriteString(w, strings.ReplaceAll(body, "PORT", port))
	}))
	t.Cleanup(s.Close)
	return netip.MustParseAddrPort(s.Listener.Addr().String())
}

// finderFor returns the Finder of lookup1, for which lookup2 is the server at other.
func finderFor(other netip.AddrPort, hosts string) Finder {
	ips := map[string][]netip.Addr{"lookup1": {ownIP}, "lookup2": {otherIP}, "127.0.0.1": {otherIP}}
	return Finder{
		Hosts:  strings.Fields(hosts),
		Port:   int(other.Port()),
		LookUp: func(_ context.Context, host string) []netip.Addr { return ips[host] },
		IsOwn:  func(ip netip.Addr) bool { return ip == ownIP },
	}
}

func TestFirstReplica(t *testing.T) {
	const stock = `{"version":"1.3.0"}`
	for name, c := range map[string]struct {
		info  string
		hosts string
		want  int
		first bool
	}{
		"nsqlookupd":      {stock, "lookup1 lookup2", 1, true},
		"with a port":     {stock, "lookup1:4163 127.0.0.1:4163", 1, true},
		"listed twice":    {stock, "lookup2 127.0.0.1", 1, true},
		"an old one":      {`{"status_code":200,"data":{"version":"0.3.8"}}`, "lookup1 lookup2", 1, true},
		"a replica":       {`{"version":"1.3.0","raftlookupd_version":"0.2.0"}`, "lookup1 lookup2", 0, false},
		"something else":  {`{}`, "lookup1 lookup2", 0, false},
		"no JSON":         {``, "lookup1 lookup2", 0, false},
		"an unknown name": {stock, "lookup1 lookup2 lookup3", 1, false},
		"nobody else":     {stock, "lookup1", 0, false},
	} {
		finder := finderFor(serve(t, map[string]string{"/info": c.info}), c.hosts)
		m := NewMigration(finder, 2, discard, nil)
		m.record(finder.probe(t.Context(), nil))
		replaces, _ := m.Replaces()
		if n, first := m.Nsqlookupds(t.Context()); n != c.want || first != c.first || len(replaces) != n {
			t.Errorf("%s: found %d, first %v, replaces %q", name, n, first, replaces)
		}
		if (m.Replicas() == 1) != (name == "a replica") {
			t.Errorf("%s: found %d replicas", name, m.Replicas())
		}
	}
}

// Lookupds may share a machine and a port, each on an address of its own.
func TestNsqlookupdOnAnotherAddressOfThisMachine(t *testing.T) {
	finder := finderFor(serve(t, map[string]string{"/info": `{"version":"1.3.0"}`}), "lookup1 lookup2")
	finder.Bound, finder.IsOwn = ownIP, func(netip.Addr) bool { return true }
	if found := finder.probe(t.Context(), nil); len(found) != 1 || found[0].runs != nsqlookupd {
		t.Errorf("found %+v", found)
	}
}

// An address that looks local may be forwarded to another machine, so the response decides.
func TestOnlyTheIDIdentifiesThisReplica(t *testing.T) {
	for info, others := range map[string]int{
		`{"version":"1.3.0"}`:                        1,
		`{"raftlookupd_version":"0.6.0","id":"you"}`: 1,
		`{"raftlookupd_version":"0.6.0","id":"me"}`:  0,
		`unreadable`: 0,
	} {
		finder := finderFor(serve(t, map[string]string{"/info": info}), "lookup2")
		finder.id, finder.IsOwn = "me", func(netip.Addr) bool { return true }
		if found := finder.probe(t.Context(), nil); len(found) != others {
			t.Errorf("%s: found %+v, want %d other machines", info, found, others)
		}
	}
}

// A replica gives up its data only for another cluster that has seen an nsqlookupd on its machine.
func TestSuperseded(t *testing.T) {
	for status, want := range map[string]bool{
		`{"cluster_id":"new","replaces":["[::1]:PORT"]}`:     true,
		`{"cluster_id":"new","replaces":["127.0.0.1:PORT"]}`: false,
		`{"cluster_id":"new","replaces":["[::1]:1"]}`:        false,
		`{"cluster_id":"new"}`:                               false,
		`{"cluster_id":"own","replaces":["[::1]:PORT"]}`:     false,
		`{"cluster_id":"","replaces":["[::1]:PORT"]}`:        false,
	} {
		other := serve(t, map[string]string{"/info": `{"raftlookupd_version":"0.4.0"}`, "/cluster/status": status})
		m := NewMigration(finderFor(other, "lookup1 lookup2"), 2, discard, nil)
		if _, got := m.survey(t.Context(), new(fakeCluster)); got != want {
			t.Errorf("%s: superseded is %v", status, got)
		}
	}
}

// A replica continues alone only if an nsqlookupd holds the HTTP port of every other voter.
func TestReplacedAll(t *testing.T) {
	m := NewMigration(Finder{Port: 4161}, 3, discard, nil)
	machines := []machine{{host: "lookup2", ips: []netip.Addr{otherIP}, runs: nsqlookupd}}
	byIP, byName := Voter{IP: otherIP, HTTP: "other:4161"}, Voter{HTTP: "lookup2:4161"}
	for name, c := range map[string]struct {
		voters []Voter
		want   bool
	}{
		"by address":                 {[]Voter{byIP}, true},
		"by name":                    {[]Voter{byName}, true},
		"no other voter":             {nil, false},
		"beside the nsqlookupd":      {[]Voter{{IP: otherIP, HTTP: "lookup2:5161"}}, false},
		"one is on another machine":  {[]Voter{byIP, {HTTP: "lookup4:4161"}}, false},
		"one is at an unknown place": {[]Voter{byIP, {}}, false},
	} {
		if got := m.replacedAll(machines, c.voters); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestRunCopiesAtEachStart(t *testing.T) {
	other := serve(t, map[string]string{
		"/info":             `{"version":"1.3.0"}`,
		"/topics":           `{"topics":["a","b#ephemeral","c"]}`,
		"/channels?topic=a": `{"channels":["x","y#ephemeral"]}`,
		"/channels?topic=c": `{"channels":[]}`,
	})
	ctx, cancel := context.WithTimeout(t.Context(), eventually.Soon)
	defer cancel()
	cluster := new(fakeCluster)
	cluster.accept = func(string) error {
		if len(cluster.created) == 2 {
			cancel()
		}
		return nil
	}
	m := NewMigration(finderFor(other, "lookup1 lookup2 lookup3"), 3, discard, nil)
	if m.Run(ctx, cluster) || fmt.Sprint(slices.Sorted(maps.Keys(cluster.created))) != "[a/ a/x c/]" {
		t.Errorf("verdict %v, created %v", m.TakeVerdict(), cluster.created)
	}
}

// A replica that replaced none of the nsqlookupds, such as a reader, must not continue alone. The
// first replica of the next attempt would not know about it, and would form a second cluster.
func TestOnlyTheFirstReplicaRecovers(t *testing.T) {
	for expect, want := range map[int]bool{2: true, 1: false, 0: false} {
		other := serve(t, map[string]string{"/info": `{"version":"1.3.0"}`})
		m := NewMigration(finderFor(other, "lookup2"), expect, discard, nil)
		machines := m.finder.probe(t.Context(), nil)
		m.record(machines)
		if got := m.isStranded(machines, []Voter{{IP: otherIP, HTTP: other.String()}}); got != want {
			t.Errorf("-bootstrap-expect %d: stranded is %v", expect, got)
		}
	}
}

// leaderless is a cluster that has lost one voter. It ends the migration after the first probe.
type leaderless struct {
	*fakeCluster
	lost Voter
	stop func()
}

func (l leaderless) LostVoters() []Voter {
	l.stop()
	return []Voter{l.lost}
}

// A voter that has merely moved to other ports needs time to make contact.
func TestOneProbeIsNotEnoughToRecover(t *testing.T) {
	other := serve(t, map[string]string{"/info": `{"version":"1.3.0"}`})
	m := NewMigration(finderFor(other, "lookup2"), 2, discard, nil)
	ctx, cancel := context.WithCancel(t.Context())
	if m.Run(ctx, leaderless{new(fakeCluster), Voter{IP: otherIP, HTTP: other.String()}, cancel}) {
		t.Errorf("verdict %v", m.TakeVerdict())
	}
}

// A verdict that stayed would wipe the replica again at its next restart.
func TestVerdictAppliesOnce(t *testing.T) {
	m := NewMigration(Finder{}, 2, discard, nil)
	m.conclude(Abandon, "")
	if first, second := m.TakeVerdict(), m.TakeVerdict(); first != Abandon || second != Keep {
		t.Errorf("%v, then %v", first, second)
	}
}
