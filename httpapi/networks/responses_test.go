package networks

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// newState returns a registry in which two nsqds have topic t and a third has no topic. The example
// file translates the address of the first, and the second is in zone z.
func newState(t *testing.T) *fsm.State {
	changes := []fsm.Change{
		fsm.OpenReplica("a"),
		fsm.OpenSession(fsm.ProducerInfo{Hostname: "h<", BroadcastAddress: "10.1.0.5", TCPPort: 4150, HTTPPort: 4151}),
		fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "web1", TCPPort: 4150, HTTPPort: 4151, TopologyZone: "z"}),
		fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: "web2", TCPPort: 4150, HTTPPort: 4151}),
		fsm.Register(2, "t", "x"),
		fsm.Register(3, "t", "x"),
		fsm.Register(3, "u", ""),
		fsm.Tombstone("u", "web1:4151"),
	}
	var encoded []byte
	for _, c := range changes {
		encoded = fsm.AppendChange(encoded, &c)
	}
	r := fsm.New()
	header := fsm.Header{Replica: "a", Incarnation: 1, First: 1}
	if _, err := r.Apply(1, header.AppendEntry(nil, len(changes), encoded)); err != nil {
		t.Error(err)
	}
	return r.State()
}

func TestResponses(t *testing.T) {
	f, _ := open(t, example)
	state := newState(t)
	body, _ := state.Lookup("t")
	lookup := func(c Client) Response {
		r, _ := f.Lookup(c, state, "t")
		return r
	}
	rows := func(body []byte) (rows []string) {
		var l struct{ Producers []json.RawMessage }
		if err := json.Unmarshal(body, &l); err != nil {
			t.Fatal(err)
		}
		for _, r := range l.Producers {
			rows = append(rows, string(r))
		}
		return rows
	}
	if r := lookup(Client{Remote: "10.7.0.1:1", Nearest: 1}); &r.Body[0] != &body[0] || r.Tag != "" {
		t.Errorf("a client without a zone got a rewritten body with tag %q", r.Tag)
	}
	if r := f.TranslatedLookup("10.1.0.1:1", state, "t"); &r.Body[0] != &body[0] {
		t.Error("a client inside the NAT got a rewritten body")
	}

	zone := lookup(Client{Zone: "z"})
	if got, all := rows(zone.Body), rows(body); !slices.Equal(got, []string{all[1], all[0]}) ||
		!strings.HasPrefix(string(zone.Body), `{"channels":["x"],`) {
		t.Errorf("a client in zone z got %s", zone.Body)
	}
	if again := lookup(Client{Zone: "z"}); &again.Body[0] != &zone.Body[0] {
		t.Error("the response was not cached")
	}
	if r, _ := f.Lookup(Client{Zone: "z"}, newState(t), "t"); r.Tag != zone.Tag {
		t.Errorf("equal responses have tags %s and %s", r.Tag, zone.Tag)
	}

	translate := strings.NewReplacer(`"broadcast_address":"10.1.0.5","tcp_port":4150,"http_port":4151`,
		`"broadcast_address":"nsq.example.com","tcp_port":14150,"http_port":14151`).Replace
	outside := lookup(Client{Remote: "192.0.2.1:1"})
	if string(outside.Body) != translate(string(body)) || outside.Tag == zone.Tag || outside.Tag == "" {
		t.Errorf("a client outside the NAT got tag %s, body %s", outside.Tag, outside.Body)
	}
	if got, want := f.Nodes("192.0.2.1:1", state, nil).Body, translate(string(state.Nodes())); string(got) != want {
		t.Errorf("/nodes outside the NAT\n got %s\nwant %s", got, want)
	}
}

// The tag is part of the ETag, so that a cache does not serve one client's addresses to another.
func TestTagOfPublishers(t *testing.T) {
	f, _ := open(t, example)
	state := newState(t)
	inside := f.PublishersIn(Client{Remote: "10.7.0.1:1"}, state, state.Publishers("t"))
	outside := f.PublishersIn(Client{Remote: "192.0.2.1:1"}, state, state.Publishers("t"))
	if inside.Tag != "" || outside.Tag == "" {
		t.Errorf("the tags are %q inside the NAT, and %q outside", inside.Tag, outside.Tag)
	}
}

func TestCacheIsBounded(t *testing.T) {
	defer func(limit int) { maxCacheBytes = limit }(maxCacheBytes)
	maxCacheBytes = 8 << 10
	// Every part of an entry counts. With the overhead, six fit, however often the cache was emptied.
	large := strings.Repeat("x", 1000)
	for _, entry := range []struct{ source, response, zone, region string }{
		{source: large},
		{source: "x", response: large},
		{source: "x", zone: large},
		{source: "x", region: large},
	} {
		var c cache
		for i := range 20 {
			v := perspective{from: place{entry.zone, entry.region}, nearest: i + 1}
			c.get(v, []byte(entry.source), func() Response { return encode(entry.response) })
			if got, want := len(c.responses), i%6+1; got != want {
				t.Fatalf("%+.3v: after %d responses the cache holds %d, want %d", entry, i+1, got, want)
			}
		}
	}
}

// An edit applies at once, although the registry's body is the same and a response is cached.
func TestCachedResponsesFollowEachEdit(t *testing.T) {
	f, path := open(t, "")
	state := newState(t)
	for _, step := range []struct {
		text   string
		isNear bool
	}{
		{"['10.1.0.0/16']\nzone = 'z'", true},
		{"['10.1.0.0/16']\nzone = 'other'", false},
		{"['10.0.0.0/8']\nzone = 'z'", true},
	} {
		if err := os.WriteFile(path, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Reload(); err != nil {
			t.Fatal(err)
		}
		r, _ := f.Lookup(Client{Zone: "z", Nearest: 1}, state, "t")
		if strings.Contains(string(r.Body), "10.1.0.5") != step.isNear {
			t.Errorf("with %q, the response is %s", step.text, r.Body)
		}
	}
}

func TestConcurrentUse(t *testing.T) {
	f, path := open(t, example)
	var clients sync.WaitGroup
	for i := range 4 {
		clients.Go(func() {
			for n := range 200 {
				state := newState(t)
				body, _ := state.Lookup("t")
				r, _ := f.Lookup(Client{Remote: "10.1.0.1:1", Zone: fmt.Sprint(n % 7 * i)}, state, "t")
				if len(r.Body) != len(body) {
					t.Errorf("got %s, want a permutation of %s", r.Body, body)
				}
			}
		})
	}
	for i := range 50 {
		if err := os.WriteFile(path, fmt.Append([]byte(example), "#", i), 0o600); err != nil {
			t.Error(err)
		}
		if changed, err := f.Reload(); !changed || err != nil {
			t.Errorf("changed %v, %v", changed, err)
		}
	}
	clients.Wait()
}
