package discovery

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// view is what a replica knows. The nsqd a was drained at index 10.
type view struct {
	cluster, index, nsqds string
	// hasRecovered makes the replica up to date just after it has rejected a request as stale.
	hasRecovered bool
}

func (v view) respond(r *http.Request, isOverlay bool) (*http.Response, error) {
	resp, err := listAfter(r, 0, strings.Fields(v.nsqds)...)
	withHeader(resp, "X-Raftlookup-Last-Contact", "0")
	if isOverlay && (!v.hasRecovered || r.URL.Query().Has("max_stale")) {
		resp, err = overlayOf(r, strings.Fields(v.nsqds)...)
	}
	return withHeader(withHeader(resp, "X-Raftlookup-Index", v.index), "X-Raftlookup-Cluster", v.cluster), err
}

func TestNsqdOfAnOlderOverlayIsALastResort(t *testing.T) {
	older, drained := view{"own", "9", "a b", false}, view{"own", "10", "b", false}
	for name, tt := range map[string]struct {
		// fresh holds the lists that are followed first.
		fresh []view
		// r1 and others are the replicas' overlays afterwards.
		r1, others   view
		isLastResort bool
	}{
		"older than the last list":       {[]view{drained}, older, older, true},
		"older than another overlay":     {nil, drained, older, true},
		"older than a recovered replica": {nil, view{"own", "10", "b", true}, older, true},
		"beside another cluster":         {[]view{drained}, view{"other", "99", "b", false}, older, true},
		"offered by another cluster":     {[]view{drained}, view{"other", "1", "a", false}, older, false},
		"as new as the last list":        {[]view{drained}, older, view{"own", "10", "a b", false}, false},
		"after an undrain":               {[]view{drained, {"own", "11", "a b", false}}, older, older, false},
		"of another cluster":             {[]view{{"other", "10", "b", false}}, older, older, false},
		"after a recovery":               {[]view{{"other", "99", "b", false}, older}, older, older, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var phase atomic.Int32
				list := runPublishers(t, func(r *http.Request) (*http.Response, error) {
					switch i := int(phase.Load()); {
					case i < len(tt.fresh):
						return tt.fresh[i].respond(r, false)
					case r.URL.Hostname() == "r1":
						return tt.r1.respond(r, true)
					}
					return tt.others.respond(r, true)
				})
				for range len(tt.fresh) + 1 {
					time.Sleep(time.Minute)
					phase.Add(1)
				}
				one, next := list.Addresses(), list.Addresses()
				if sorted(list) != "a b" || tt.isLastResort != (one[1] == a && next[1] == a) {
					t.Errorf("the orders are %v and %v", one, next)
				}
				if list.Failed(b); list.Addresses()[0] != a {
					t.Error("an nsqd that has just failed comes first")
				}
			})
		})
	}
}

// A replica that was cut off just before a drain counts as fresh for 5 s, and then serves its overlay.
// If it stays fresh instead, the cluster has lost entries.
func TestNsqdOfAnOlderFreshListIsALastResort(t *testing.T) {
	for _, isCutOff := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			list := runPublishers(t, func(r *http.Request) (*http.Response, error) {
				switch {
				case r.URL.Query().Has("wait"):
					return nil, errRefused
				case time.Since(began) < time.Second:
					return view{"own", "10", "b", false}.respond(r, false)
				}
				return view{"own", "9", "a b", false}.respond(r, isCutOff && time.Since(began) >= 5*time.Second)
			})
			for _, isLastResort := range []bool{true, isCutOff} {
				time.Sleep(4500 * time.Millisecond)
				one, next := list.Addresses(), list.Addresses()
				if sorted(list) != "a b" || isLastResort != (one[1] == a && next[1] == a) {
					t.Errorf("cut off: %t; after %v, the orders are %v and %v", isCutOff, time.Since(began), one, next)
				}
			}
		})
	}
}

// The drain arrives a second after the previous list, and the quorum is lost a second later.
func TestRecentDrainMakesAnOverlayOlder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		list := runPublishers(t, func(r *http.Request) (*http.Response, error) {
			switch since := time.Since(began); {
			case r.URL.Query().Has("wait"):
				return nil, errRefused
			case since == time.Second:
				return view{"own", "10", "b", false}.respond(r, false)
			default:
				return view{"own", "9", "a b", false}.respond(r, since > 0)
			}
		})
		time.Sleep(3 * time.Second)
		if one, next := list.Addresses(), list.Addresses(); sorted(list) != "a b" || one[1] != a || next[1] != a {
			t.Errorf("the orders are %v and %v", one, next)
		}
	})
}

// An nsqd has the topic if any list says so, and may be drained only if all of them do.
func TestUnion(t *testing.T) {
	good, bad := nsqd{Host: "a", HasTopic: true}, nsqd{Host: "a", mayBeDrained: true}
	for _, tt := range []struct{ first, second, want nsqd }{{good, bad, good}, {bad, good, good}, {bad, bad, bad}} {
		other := nsqd{Host: "b"}
		got := union([]nsqdList{{nsqds: []nsqd{other, tt.first}}, {nsqds: []nsqd{tt.second}}})
		if !slices.Equal(got, []nsqd{other, tt.want}) {
			t.Errorf("%+v: the union is %+v", tt, got)
		}
	}
}

// partition is a cluster in which one replica is healthy, while the others serve an overlay.
type partition struct {
	healthy string
	// offered and registered are the healthy replica's /publishers and /nodes. If one is empty, that
	// request fails.
	offered, registered string
	overlay             string
}

// runPartitioned runs a Publishers whose long polls return at once, so that it has a new list every second.
func runPartitioned(t *testing.T, hasTopic bool, state *atomic.Pointer[partition]) *Publishers {
	return runPublishers(t, func(r *http.Request) (*http.Response, error) {
		now := state.Load()
		key, nsqds := "publishers", now.offered
		if r.URL.Path == "/nodes" {
			key, nsqds = "producers", now.registered
			if r.URL.Hostname() != now.healthy || r.URL.Query().Get("max_stale") != "5s" {
				t.Errorf("%s is no request for the followed replica's fresh nodes", r.URL)
			}
		}
		switch {
		case r.URL.Hostname() != now.healthy:
			return overlayOf(r, strings.Fields(now.overlay)...)
		case nsqds == "":
			return fixedResponse{status: http.StatusServiceUnavailable}.RoundTrip(r)
		}
		var list []nsqd
		for host := range strings.FieldsSeq(nsqds) {
			list = append(list, nsqd{Host: host, Port: 4150, HasTopic: hasTopic})
		}
		body, _ := json.Marshal(map[string][]nsqd{key: list})
		return fixedResponse{status: http.StatusOK, body: string(body)}.RoundTrip(r)
	})
}

// The overlay has missed the drain of b, and knows c before the cluster does.
func TestUncommittedNsqds(t *testing.T) {
	steps := []struct {
		name string
		partition
		want string
	}{
		{"c appears", partition{"r1", "a", "a b", "a b c"}, "a c"},
		{"/nodes fails", partition{"r1", "a", "", "a b c"}, "a"},
		{"/nodes works again", partition{"r1", "a", "a b", "a b c"}, "a c"},
		{"c stays", partition{"r1", "a", "a b", "a b c"}, "a c"},
		{"c is committed", partition{"r1", "a c", "a b c", "a b c"}, "a c"},
		{"c is committed just after /nodes", partition{"r1", "a c", "a b", "a b c"}, "a c"},
		{"c is drained", partition{"r1", "a", "a b c", "a b c"}, "a"},
		{"d appears", partition{"r1", "a", "a b c", "d"}, "a d"},
		{"d leaves", partition{"r1", "a", "a b c", ""}, "a"},
		{"d returns after a failover", partition{"r2", "a", "a b c", "d"}, "a d"},
		{"the quorum is lost", partition{overlay: "a d"}, "a d"},
		{"all nsqds leave", partition{}, ""},
	}
	for _, hasTopic := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var state atomic.Pointer[partition]
			state.Store(&steps[0].partition)
			list := runPartitioned(t, hasTopic, &state)
			previous := "a"
			time.Sleep(publishersPause - time.Nanosecond) // Look just before each list, which could hide a fault.
			for _, step := range steps {
				state.Store(&step.partition)
				for left := nextPoll; left > 0; left -= publishersPause {
					synctest.Sleep(publishersPause)
					if got := sorted(list); got != step.want && (got != previous || left <= publishersPause) {
						t.Fatalf("%s: the list is %q, want %q", step.name, got, step.want)
					}
				}
				previous = step.want
			}
		})
	}
}

// The followed replica's lists lack both nsqds, which does not mean that they have left.
func TestUncommittedNsqdKeepsItsFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state atomic.Pointer[partition]
		state.Store(&partition{"r1", "a", "a", "b c"})
		list := runPartitioned(t, true, &state)
		synctest.Wait()
		for range 10 {
			list.Failed(b)
		}
		time.Sleep(2 * nextPoll)
		for range 2 { // The order rotates.
			if got := list.Addresses(); !slices.Equal(got, []string{a, c, b}) {
				t.Errorf("the order is %v", got)
			}
		}
	})
}
