package networks

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

func itself(n *Nsqd) *Nsqd { return n }

// zoned returns nsqds that announce a place, written as zone/region, and have their number as their port.
func zoned(places ...string) []Nsqd {
	var all []Nsqd
	for i, p := range places {
		zone, region, _ := strings.Cut(p, "/")
		all = append(all, Nsqd{BroadcastAddress: "h", TCPPort: i, TopologyZone: zone, TopologyRegion: region})
	}
	return all
}

func TestNearest(t *testing.T) {
	nsqds := []string{"c/us", "b/eu", "a/eu", "a/us", "a/", "/"}
	for _, c := range []struct {
		client Client
		want   []int
	}{
		{Client{}, []int{0, 1, 2, 3, 4, 5}},
		{Client{Nearest: 1}, []int{0, 1, 2, 3, 4, 5}}, // the client's place is not known
		{Client{Zone: "a"}, []int{2, 3, 4, 0, 1, 5}},
		{Client{Zone: "a", Region: "eu"}, []int{2, 4, 1, 0, 3, 5}}, // zone a of another region is another zone
		{Client{Region: "eu"}, []int{1, 2, 0, 3, 4, 5}},
		{Client{Zone: "none", Nearest: 1}, []int{0, 1, 2, 3, 4, 5}},
		{Client{Zone: "a", Region: "eu", Nearest: 2}, []int{2, 4}},
		{Client{Zone: "a", Region: "eu", Nearest: 3}, []int{2, 4, 1}},
		{Client{Zone: "a", Region: "eu", Nearest: 4}, []int{2, 4, 1, 0, 3, 5}},
		{Client{Zone: "a", Region: "eu", Nearest: 100}, []int{2, 4, 1, 0, 3, 5}},
	} {
		var got []int
		for _, n := range Arrange(&File{}, c.client, zoned(nsqds...), itself) {
			got = append(got, n.TCPPort)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v, want %v", c.client, got, c.want)
		}
	}
}

// An nsqd that announces no place is in the network of its announced address, or else in that of its connection.
func TestPlacesOfNsqds(t *testing.T) {
	f, _ := open(t, example)
	for _, c := range []struct {
		nsqd Nsqd
		zone string
	}{
		{Nsqd{TopologyZone: "own", BroadcastAddress: "10.1.0.1"}, "own"},
		{Nsqd{BroadcastAddress: "10.1.0.1", RemoteAddress: "10.2.0.1:5000"}, "a"},
		{Nsqd{BroadcastAddress: "web1", RemoteAddress: "10.2.0.1:5000"}, "b"},
		{Nsqd{BroadcastAddress: "web1", RemoteAddress: "[fd00::1]:5000"}, ""},
	} {
		if got := f.view(Client{Zone: "a"}).placeOf(&c.nsqd).zone; got != c.zone {
			t.Errorf("%+v: zone %q, want %q", c.nsqd, got, c.zone)
		}
	}
	nsqds := []Nsqd{{BroadcastAddress: "10.9.0.1"}, {BroadcastAddress: "10.2.0.1"}, {BroadcastAddress: "10.1.0.1"}}
	seen := Arrange(f, Client{Remote: "10.1.7.7:9", Nearest: 2}, nsqds, itself)
	if want := []Nsqd{{BroadcastAddress: "10.1.0.1"}, {BroadcastAddress: "10.2.0.1"}}; !slices.Equal(seen, want) {
		t.Errorf("a client in zone a sees %+v", seen)
	}
}

func TestSpellings(t *testing.T) {
	f, _ := open(t,
		"[\" ::ffff:10.0.0.0/104\"]\nzone = \"a \"\nregion = \" eu\"\n[\"0.0.0.0/0\".addresses]\n\"nsqd-1:4150\" = \" Outside:1 \"\n\"NSQD-2. \" = \"outside2\"")
	if got := f.view(Client{Remote: "10.1.2.3:1"}).from; got != (place{"a", "eu"}) {
		t.Errorf("%+v", got)
	}
	for announced, want := range map[string]string{
		"NSQD-1":  "Outside",
		"nsqd-1.": "Outside",
		"nsqd-2":  "outside2",
		"nsqd-3":  "nsqd-3",
	} {
		if got := Arrange(f, Client{Remote: "192.0.2.1:1"}, []Nsqd{{BroadcastAddress: announced, TCPPort: 4150}},
			itself)[0].BroadcastAddress; got != want {
			t.Errorf("%s is translated to %s, want %s", announced, got, want)
		}
	}
}

func TestAddresses(t *testing.T) {
	f, _ := open(t, example)
	const inside, outside = "10.7.7.7:9", "192.0.2.1:9"
	for announced, want := range map[string]string{
		"10.1.0.5 4150 4151": "nsq.example.com 14150 14151",
		"10.1.0.5 4150 9":    "nsq.example.com 14150 9",
		"10.1.0.5 9 9":       "10.1.0.5 9 9",
		"10.2.0.6 1 2":       "nsq6.example.com 1 2",
		"fd00::7 1 2":        "2001:db8::7 1 2",
		"fd00::8 4150 2":     "2001:db8::7 24150 2",
		"web1 1 2":           "web1 1 2",
	} {
		var n Nsqd
		if _, err := fmt.Sscan(announced, &n.BroadcastAddress, &n.TCPPort, &n.HTTPPort); err != nil {
			t.Fatal(err)
		}
		for remote, want := range map[string]string{inside: announced, outside: want} {
			seen := Arrange(f, Client{Remote: remote}, []Nsqd{n}, itself)[0]
			if got := fmt.Sprint(seen.BroadcastAddress, " ", seen.TCPPort, " ", seen.HTTPPort); got != want {
				t.Errorf("%s sees %s as %s, want %s", remote, announced, got, want)
			}
			if got := f.Announced(remote, seen.node(),
				slices.Values([]Nsqd{{BroadcastAddress: "other"}, n})); got != n.node() {
				t.Errorf("%s sends %s, which is taken for %s", remote, seen.node(), got)
			}
		}
	}
	if got := f.Announced(outside, "gone:1", slices.Values([]Nsqd{})); got != "gone:1" {
		t.Errorf("an unknown node becomes %s", got)
	}
}

// Whatever the client and the file say, no nsqd is lost or doubled without Nearest. The nearest come first, and equally
// near ones keep their order. With Nearest, the answer is the beginning of that, and long enough.
func TestNoNsqdIsLost(t *testing.T) {
	f, _ := open(t, example)
	name := rapid.SampledFrom([]string{"", "a", "b", "eu", "us"})
	rapid.Check(t, func(t *rapid.T) {
		var all []Nsqd
		for i := range rapid.IntRange(0, 12).Draw(t, "nsqds") {
			all = append(all, Nsqd{
				Hostname:       fmt.Sprint(i),
				TopologyZone:   name.Draw(t, "zone"),
				TopologyRegion: name.Draw(t, "region"),
				HTTPPort:       4151,
				BroadcastAddress: rapid.SampledFrom([]string{"10.1.0.5", "10.2.0.6", "10.9.0.1", "web1"}).Draw(t,
					"address"),
			})
		}
		c := Client{
			Remote: rapid.SampledFrom([]string{"10.1.1.1:1", "10.7.1.1:1", "192.0.2.1:1", ""}).Draw(t, "remote"),
			Zone:   name.Draw(t, "own zone"),
			Region: name.Draw(t, "own region"),
		}
		before := slices.Clone(all)
		seen := Arrange(f, c, slices.Clone(all), itself)
		v, last, hosts := f.view(c), [2]int{}, map[string]bool{}
		for _, n := range seen {
			i := slices.IndexFunc(before, func(b Nsqd) bool { return b.Hostname == n.Hostname })
			now := [2]int{v.from.distance(v.placeOf(&before[i])), i}
			if v.from == (place{}) {
				now[0] = 0
			}
			if hosts[n.Hostname] || slices.Compare(last[:], now[:]) > 0 {
				t.Fatalf("%+v sees %+v, of %+v", c, seen, before)
			}
			hosts[n.Hostname], last = true, now
		}
		if len(hosts) != len(before) {
			t.Fatalf("%+v sees only %+v of %+v", c, seen, before)
		}
		c.Nearest = rapid.IntRange(1, 14).Draw(t, "nearest")
		if near := Arrange(f, c, all, itself); len(near) < min(c.Nearest, len(seen)) ||
			!slices.Equal(near, seen[:len(near)]) {
			t.Fatalf("%+v sees %+v, without Nearest %+v", c, near, seen)
		}
	})
}

const lookup = `{"channels":["x"],"producers":[{"remote_address":"10.1.0.5:1","hostname":"h\u003c","broadcast_address":"10.1.0.5","tcp_port":4150,"http_port":4151,"version":"1.3.0"},` +
	`{"remote_address":"10.2.0.1:1","hostname":"h","broadcast_address":"web1","tcp_port":4150,"http_port":4151,"version":"1.3.0","topology_zone":"z"}]}`

func TestBodies(t *testing.T) {
	f, _ := open(t, example)
	body := []byte(lookup)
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
	if same, tag := f.Lookup(Client{Remote: "10.7.0.1:1", Nearest: 1}, body); &same[0] != &body[0] || tag != "" {
		t.Errorf("a client of no zone gets another body, with the tag %q", tag)
	}
	if same, _ := f.Translate("10.1.0.1:1", body); &same[0] != &body[0] {
		t.Error("a client inside gets other addresses")
	}
	zone, zoneTag := f.Lookup(Client{Zone: "z"}, body)
	if got, all := rows(zone), rows(body); !slices.Equal(got, []string{all[1], all[0]}) ||
		!strings.HasPrefix(string(zone), `{"channels":["x"],`) {
		t.Errorf("%s", zone)
	}
	again, _ := f.Lookup(Client{Zone: "z"}, body)
	if &again[0] != &zone[0] {
		t.Error("the answer is made again for each request")
	}
	if _, tag := f.Lookup(Client{Zone: "z"}, []byte(lookup)); tag != zoneTag {
		t.Errorf("equal answers have the tags %s and %s", tag, zoneTag)
	}
	outside, tag := f.Lookup(Client{Remote: "192.0.2.1:1"}, body)
	if want := strings.Replace(lookup, `"broadcast_address":"10.1.0.5","tcp_port":4150,"http_port":4151`,
		`"broadcast_address":"nsq.example.com","tcp_port":14150,"http_port":14151`, 1); string(outside) != want ||
		tag == zoneTag || tag == "" {
		t.Errorf("tag %s, %s", tag, outside)
	}
	nodes := `{"producers":[{"remote_address":"","hostname":"","broadcast_address":"a","tcp_port":1,"http_port":2,"version":"","tombstones":[],"topics":[]},` +
		`{"remote_address":"","hostname":"","broadcast_address":"a","tcp_port":1,"http_port":2,"version":"","tombstones":[false,true],"topics":["a","b"]}]}`
	if got, _ := f.Translate("192.0.2.1:1", []byte(nodes)); string(got) != nodes {
		t.Errorf("%s\nbecomes %s", nodes, got)
	}
}

func TestKeptAnswersAreBounded(t *testing.T) {
	f := &File{}
	body := []byte(lookup + strings.Repeat(" ", maxKept/8))
	for i := range 40 {
		f.Lookup(Client{Zone: fmt.Sprint(i)}, body)
		if n := len(f.answers.made); n < 1 || n > 8 {
			t.Fatalf("%d answers of 4 MiB are kept", n)
		}
	}
}

func TestConcurrentUse(t *testing.T) {
	f, path := open(t, example)
	var clients sync.WaitGroup
	for i := range 4 {
		clients.Go(func() {
			for n := range 200 {
				body := []byte(lookup)
				if seen, _ := f.Lookup(Client{Remote: "10.1.0.1:1", Zone: fmt.Sprint(n % 7 * i)},
					body); len(seen) != len(body) {
					t.Errorf("%s", seen)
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
