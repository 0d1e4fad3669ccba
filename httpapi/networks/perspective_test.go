package networks

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// zoned returns one nsqd per location, given as zone/region. Each nsqd's TCP port is its position.
func zoned(places ...string) []fsm.ProducerInfo {
	var all []fsm.ProducerInfo
	for i, p := range places {
		zone, region, _ := strings.Cut(p, "/")
		all = append(all, fsm.ProducerInfo{
			BroadcastAddress: "h",
			TCPPort:          i,
			TopologyZone:     zone,
			TopologyRegion:   region,
		})
	}
	return all
}

// arranged returns how nsqds with one connection each appear from a perspective.
func arranged(v perspective, nsqds []fsm.ProducerInfo) []fsm.ProducerInfo {
	nsqds, _ = arrange(v, fsm.New().State(), "", nsqds, itself)
	return nsqds
}

func TestNearest(t *testing.T) {
	nsqds := []string{"c/us", "b/eu", "a/eu", "a/us", "a/", "/"}
	for _, c := range []struct {
		client Client
		want   []int
	}{
		{Client{}, []int{0, 1, 2, 3, 4, 5}},
		{Client{Nearest: 1}, []int{0, 1, 2, 3, 4, 5}}, // The client's location is unknown.
		{Client{Zone: "a"}, []int{2, 3, 4, 0, 1, 5}},
		{Client{Zone: "a", Region: "eu"}, []int{2, 4, 1, 0, 3, 5}}, // Zone a in another region is a different zone.
		{Client{Region: "eu"}, []int{1, 2, 0, 3, 4, 5}},
		{Client{Zone: "none", Nearest: 1}, []int{0, 1, 2, 3, 4, 5}},
		{Client{Zone: "a", Region: "eu", Nearest: 2}, []int{2, 4, 5}},
		{Client{Zone: "a", Region: "eu", Nearest: 3}, []int{2, 4, 1, 5}},
		{Client{Zone: "a", Region: "eu", Nearest: 4}, []int{2, 4, 1, 0, 3, 5}},
		{Client{Zone: "a", Region: "eu", Nearest: 100}, []int{2, 4, 1, 0, 3, 5}},
	} {
		var got []int
		for _, n := range arranged(new(File).perspective(c.client), zoned(nsqds...)) {
			got = append(got, n.TCPPort)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v, want %v", c.client, got, c.want)
		}
	}
}

// An nsqd with only a region may be in any zone of that region.
func TestNearestKeepsNsqdsWithOnlyARegion(t *testing.T) {
	for client, want := range map[Client][]int{
		{Zone: "a", Region: "eu", Nearest: 1}: {3, 1},
		{Zone: "a", Nearest: 1}:               {3, 0, 1},
		{Region: "us", Nearest: 1}:            {0},
	} {
		var got []int
		for _, n := range arranged(new(File).perspective(client), zoned("/us", "/eu", "b/eu", "a/eu")) {
			got = append(got, n.TCPPort)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: %v, want %v", client, got, want)
		}
	}
}

// An nsqd that announces no location is located by its broadcast address, or failing that by its
// remote address.
func TestPlacesOfNsqds(t *testing.T) {
	f, _ := open(t, example)
	for _, c := range []struct {
		nsqd fsm.ProducerInfo
		zone string
	}{
		{fsm.ProducerInfo{TopologyZone: "own", BroadcastAddress: "10.1.0.1"}, "own"},
		{fsm.ProducerInfo{BroadcastAddress: "10.1.0.1", RemoteAddress: "10.2.0.1:5000"}, "a"},
		{fsm.ProducerInfo{BroadcastAddress: "web1", RemoteAddress: "10.2.0.1:5000"}, "b"},
		{fsm.ProducerInfo{BroadcastAddress: "192.0.2.1", RemoteAddress: "10.2.0.1:5000"}, "b"},
		{fsm.ProducerInfo{BroadcastAddress: "web1", RemoteAddress: "[fd00::1]:5000"}, ""},
	} {
		if got := f.perspective(Client{Zone: "a"}).placeOf(&c.nsqd).zone; got != c.zone {
			t.Errorf("%+v: zone %q, want %q", c.nsqd, got, c.zone)
		}
	}
	nsqds := []fsm.ProducerInfo{{BroadcastAddress: "10.9.0.1"}, {BroadcastAddress: "10.2.0.1"},
		{BroadcastAddress: "10.1.0.1"}}
	seen := arranged(f.perspective(Client{Remote: "10.1.7.7:9", Nearest: 2}), nsqds)
	if want := []fsm.ProducerInfo{{BroadcastAddress: "10.1.0.1"}, {BroadcastAddress: "10.2.0.1"}}; !slices.Equal(seen,
		want) {
		t.Errorf("a client in zone a sees %+v", seen)
	}
}

func TestSpellings(t *testing.T) {
	f, _ := open(t,
		"[\" ::ffff:10.0.0.0/104\"]\nzone = \"a \"\nregion = \" eu\"\n"+
			"[\"0.0.0.0/0\".addresses]\n\"nsqd-1:4150\" = \" Outside:1 \"\n\"NSQD-2. \" = \"outside2\"")
	if got := f.perspective(Client{Remote: "10.1.2.3:1"}).from; got != (place{"a", "eu"}) {
		t.Errorf("%+v", got)
	}
	for announced, want := range map[string]string{
		"NSQD-1":  "Outside",
		"nsqd-1.": "Outside",
		"nsqd-2":  "outside2",
		"nsqd-3":  "nsqd-3",
	} {
		if got := arranged(f.perspective(Client{Remote: "192.0.2.1:1"}),
			[]fsm.ProducerInfo{{BroadcastAddress: announced, TCPPort: 4150}})[0].BroadcastAddress; got != want {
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
		var n fsm.ProducerInfo
		if _, err := fmt.Sscan(announced, &n.BroadcastAddress, &n.TCPPort, &n.HTTPPort); err != nil {
			t.Fatal(err)
		}
		for remote, want := range map[string]string{inside: announced, outside: want} {
			seen := arranged(f.perspective(Client{Remote: remote}), []fsm.ProducerInfo{n})[0]
			if got := fmt.Sprint(seen.BroadcastAddress, " ", seen.TCPPort, " ", seen.HTTPPort); got != want {
				t.Errorf("%s sees %s as %s, want %s", remote, announced, got, want)
			}
			for _, name := range []string{seen.Node(), producerName(seen), producerName(n)} {
				got := f.Announced(remote, name, []fsm.ProducerInfo{{BroadcastAddress: "other"}, n})
				if got != n.Node() {
					t.Errorf("%s sends %s, which is taken for %s", remote, name, got)
				}
			}
		}
	}
	if got := f.Announced(outside, "gone:1", nil); got != "gone:1" {
		t.Errorf("an unknown node becomes %s", got)
	}
}

// Without Nearest, no combination of client and file loses or duplicates an nsqd, and the sort by
// distance is stable. With Nearest, the result is a sufficiently long prefix of that list, followed
// by the other nsqds that may be in the client's zone.
func TestNoNsqdIsLost(t *testing.T) {
	f, _ := open(t, example)
	name := rapid.SampledFrom([]string{"", "a", "b", "eu", "us"})
	rapid.Check(t, func(t *rapid.T) {
		var all []fsm.ProducerInfo
		for i := range rapid.IntRange(0, 12).Draw(t, "nsqds") {
			all = append(all, fsm.ProducerInfo{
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
		seen := arranged(f.perspective(c), slices.Clone(all))
		v, last, hosts := f.perspective(c), [2]int{}, map[string]bool{}
		for _, n := range seen {
			i := slices.IndexFunc(before, func(b fsm.ProducerInfo) bool { return b.Hostname == n.Hostname })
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
		near := arranged(f.perspective(c), all)
		prefix := 0
		for prefix < len(near) && near[prefix] == seen[prefix] {
			prefix++
		}
		// seen has translated addresses, so each nsqd is located by its original.
		unplaced := slices.DeleteFunc(slices.Clone(seen[prefix:]), func(n fsm.ProducerInfo) bool {
			i := slices.IndexFunc(before, func(b fsm.ProducerInfo) bool { return b.Hostname == n.Hostname })
			return !v.placeOf(&before[i]).mayBeAt(v.from)
		})
		if prefix < min(c.Nearest, len(seen)) || !slices.Equal(near[prefix:], unplaced) {
			t.Fatalf("%+v sees %+v, without Nearest %+v", c, near, seen)
		}
	})
}

// A zone without a region matches that zone in every region, whichever side lacks the region.
func TestZoneWithoutARegion(t *testing.T) {
	bare, full := place{zone: "a"}, place{zone: "a", region: "eu"}
	if bare.distance(full) != sameZone || full.distance(bare) != sameZone {
		t.Error("the zones differ")
	}
	if !(place{}).mayBeAt(full) {
		t.Error("an nsqd without a location cannot be in the client's zone")
	}
}
