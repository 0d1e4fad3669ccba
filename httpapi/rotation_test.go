package httpapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const acceptOfNSQ = "application/vnd.nsq; version=1.0"

// lookupFrom returns the response to a lookup from the given port, and the order of its nsqds.
func lookupFrom(t *testing.T, s *Server, port int, query string, header http.Header) (http.Header, string) {
	t.Helper()
	r, w := httptest.NewRequest(http.MethodGet, "/lookup?"+query, nil), httptest.NewRecorder()
	r.RemoteAddr, r.Header = fmt.Sprint("10.0.0.1:", port), header
	s.handler.ServeHTTP(w, r)
	var result fsm.LookupResult
	if err := json.Unmarshal(w.Body.Bytes(), &result); err != nil || string(encodeKnown(result)) != w.Body.String() {
		t.Fatalf("%s: %s, %v", query, w.Body, err)
	}
	var order strings.Builder
	for _, p := range result.Producers {
		order.WriteString(p.BroadcastAddress)
	}
	return w.Header(), order.String()
}

func TestLookupsRotateForClientLibraries(t *testing.T) {
	f := newFakeReplica(t)
	for i, name := range []string{"a", "b", "c"} {
		session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{
			BroadcastAddress: name,
			Hostname:         strings.Repeat(`},{"remote_address":`, i),
			TopologyZone:     []string{"y", "z", "z"}[i],
		}))
		f.apply(t, fsm.Register(session, "t", "c"))
		f.apply(t, fsm.Register(session, "t#ephemeral", ""))
		f.apply(t, fsm.Register(session, "only-"+name, ""))
	}
	f.apply(t, fsm.CreateTopic("empty"))
	s := New(Config{Replica: f})
	library := http.Header{"Accept": {acceptOfNSQ}, "User-Agent": {"Go-http-client/1.1"}}
	for _, c := range []struct {
		name, query string
		header      http.Header
		orders      string
	}{
		{"go-nsq", "topic=t", library, "abc bca cab"},
		{"pynsq", "topic=t", http.Header{"Accept": {acceptOfNSQ}}, "abc bca cab"},
		{"an escaped name", "topic=t%23ephemeral", library, "abc bca cab"},
		{"a parameter in the address", "topic=t&max_stale=1m", library, "abc bca cab"},
		{"two nsqds in the zone", "topic=t&zone=z", library, "bca cba"},
		{"one nsqd in the zone", "topic=t&zone=y", library, "abc"},
		{"no nsqd in the zone", "topic=t&zone=x", library, "abc bca cab"},
		{"only the nearest", "topic=t&zone=z&nearest=1", library, "bc cb"},
		{"one nsqd", "topic=only-b", library, "b"},
		{"no nsqd", "topic=empty", library, ""},
		{"curl", "topic=t", http.Header{"Accept": {"*/*"}}, "abc"},
		{"lookupctl", "topic=t", http.Header{"Accept": {acceptOfNSQ}, "User-Agent": {"lookupctl/1"}}, "abc"},
		{"a long poll", "topic=t&index=1", library, "abc"},
		{"the first of several long polls", "topic=t&index=0", library, "abc"},
		{"a conditional request", "topic=t", http.Header{"Accept": {acceptOfNSQ}, "If-None-Match": {`"x"`}}, "abc"},
	} {
		orders := make(map[string]bool)
		for port := 40000; port < 40200; port += 2 { // Linux gives clients even ports.
			header, order := lookupFrom(t, s, port, c.query, c.header)
			orders[order] = true
			if _, again := lookupFrom(t, s, port, c.query, c.header); again != order {
				t.Fatalf("%s: one connection got %s and %s", c.name, order, again)
			}
			if tag, rotates := header.Get(headerTag), strings.Contains(c.orders, " "); (tag == "") != rotates {
				t.Fatalf("%s: the ETag is %q", c.name, tag)
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(orders)), " "); got != c.orders {
			t.Errorf("%s: got %q, want %q", c.name, got, c.orders)
		}
	}
}
