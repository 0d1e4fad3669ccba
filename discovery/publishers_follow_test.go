package discovery

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// newPublishersOf returns a Publishers for the replicas r1, r2 and r3.
func newPublishersOf(t *testing.T, logger *slog.Logger, replicas roundTripFunc) *Publishers {
	t.Helper()
	requests := audit(replicas)
	t.Cleanup(func() { requests.expectClosed(t) })
	list, err := NewPublishers(Config{Addresses: threeNames, Client: &http.Client{Transport: requests}, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// runPublishers runs such a Publishers until the test ends.
func runPublishers(t *testing.T, replicas roundTripFunc) *Publishers {
	t.Helper()
	list := newPublishersOf(t, nil, replicas)
	go list.Run(t.Context())
	return list
}

// askInOrder undoes the shuffling of the replicas.
func askInOrder(list *Publishers) {
	slices.SortFunc(list.source.order, func(a, b *server) int { return strings.Compare(a.base, b.base) })
}

// listAfter responds with the nsqds after the delay, to which a long poll adds its wait.
func listAfter(r *http.Request, delay time.Duration, nsqds ...string) (*http.Response, error) {
	if r.URL.Query().Has("wait") {
		delay += publishersWait
	}
	if delay > 0 {
		sleep(r.Context(), delay)
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	var rows []string
	for _, host := range nsqds {
		rows = append(rows, fmt.Sprintf(`{"broadcast_address":%q,"tcp_port":4150,"has_topic":true}`, host))
	}
	body := `{"publishers":[` + strings.Join(rows, ",") + `]}`
	return respond(r, http.StatusOK, "application/json", io.NopCloser(strings.NewReader(body))), nil
}

// overlayOf responds like a replica without a quorum that has these nsqds.
func overlayOf(r *http.Request, nsqds ...string) (*http.Response, error) {
	if r.URL.Query().Has("max_stale") {
		return fixedResponse{status: http.StatusServiceUnavailable}.RoundTrip(r)
	}
	resp, err := listAfter(r, 0, nsqds...)
	return withHeader(resp, "X-Raftlookup-Overlay", "true"), err
}

func withHeader(resp *http.Response, name, value string) *http.Response {
	if resp != nil {
		resp.Header.Set(name, value)
	}
	return resp
}

func TestTimeUntilTheFirstList(t *testing.T) {
	fresh := func(r *http.Request) (*http.Response, error) { return listAfter(r, 0, "a") }
	empty := func(r *http.Request) (*http.Response, error) { return listAfter(r, 0) }
	overlay := func(r *http.Request) (*http.Response, error) { return overlayOf(r, "a") }
	emptyOverlay := func(r *http.Request) (*http.Response, error) { return overlayOf(r) }
	silent := func(r *http.Request) (*http.Response, error) { return listAfter(r, time.Hour) }
	recovering := func(r *http.Request) (*http.Response, error) {
		return view{nsqds: "a", hasRecovered: true}.respond(r, true)
	}
	emptyAgain := func(r *http.Request) (*http.Response, error) { return view{hasRecovered: true}.respond(r, true) }
	// The connection fails after a second, which is no timeout.
	refusing := func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Has("max_stale") {
			sleep(r.Context(), time.Second)
		}
		return nil, errRefused
	}
	// A proxy tries a silent replica after a 503.
	proxied := func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Has("max_stale") {
			return silent(r)
		}
		return overlay(r)
	}
	const s, ms = time.Second, time.Millisecond
	for name, tt := range map[string]struct {
		r1, r2, r3       roundTripFunc
		earliest, latest time.Duration
	}{
		"one is silent":                 {silent, fresh, fresh, 0, 200 * ms},
		"one is silent, without nsqds":  {silent, empty, empty, 0, 200 * ms},
		"two are unreachable":           {silent, silent, fresh, 0, 800 * ms},
		"no quorum":                     {overlay, overlay, overlay, 0, 0},
		"no quorum, and one is silent":  {silent, overlay, overlay, 5 * s, 5 * s},
		"the quorum returns":            {silent, recovering, recovering, 5 * s, 5 * s},
		"it returns, without nsqds":     {silent, emptyAgain, emptyAgain, 5 * s, 5 * s},
		"no quorum, and two are silent": {silent, silent, overlay, 10 * s, 10400 * ms},
		"no quorum, and no nsqds":       {silent, emptyOverlay, emptyOverlay, 10 * s, 10 * s},
		"no quorum, and two refuse":     {refusing, refusing, overlay, s, 1400 * ms},
		"no quorum, behind proxies":     {proxied, proxied, proxied, 5400 * ms, 5400 * ms},
	} {
		for range 20 { // The replicas are shuffled.
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				list := runPublishers(t, func(r *http.Request) (*http.Response, error) {
					return map[string]roundTripFunc{"r1": tt.r1, "r2": tt.r2, "r3": tt.r3}[r.URL.Hostname()](r)
				})
				select {
				case <-list.known:
				case <-time.After(time.Minute):
				}
				if took := time.Since(began); took < tt.earliest || took > tt.latest {
					t.Errorf("%s: the first list took %v, want %v to %v", name, took, tt.earliest, tt.latest)
				}
			})
		}
	}
}

// r3 belongs to another cluster, which responds sooner, and may hide its ID. r1 fails while it is followed.
func TestOtherClusterDoesNotOvertakeInAFailover(t *testing.T) {
	for _, stray := range []view{{cluster: "other", nsqds: "x"}, {}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			list := newPublishersOf(t, nil, func(r *http.Request) (*http.Response, error) {
				cluster, delay, nsqds := "own", 100*time.Millisecond, "a"
				if time.Since(began) > time.Second {
					delay += firstListWait // That limit applies only to the first list.
				}
				switch r.URL.Hostname() {
				case "r1":
					if r.URL.Query().Has("wait") {
						return nil, errRefused
					}
				case "r2":
					delay += 400 * time.Millisecond
				case "r3":
					cluster, delay, nsqds = stray.cluster, 0, stray.nsqds
				}
				resp, err := listAfter(r, delay, strings.Fields(nsqds)...)
				return withHeader(resp, "X-Raftlookup-Cluster", cluster), err
			})
			askInOrder(list)
			go list.Run(t.Context())
			time.Sleep(time.Minute)
			if got := sorted(list); got != "a" {
				t.Errorf("the list is %q", got)
			}
		})
	}
}

// r1 responds only after firstListWait, and each of the others belongs to a cluster of its own.
func TestWhichListCountsAfterFirstListWait(t *testing.T) {
	for _, tt := range []struct{ r2, r3, want string }{{"", "", "a"}, {"b", "c", "b"}, {"", "c", "c"}} {
		synctest.Test(t, func(t *testing.T) {
			list := newPublishersOf(t, nil, func(r *http.Request) (*http.Response, error) {
				name := r.URL.Hostname()
				if name == "r1" {
					return listAfter(r, 2*time.Second, "a")
				}
				return view{cluster: name, nsqds: map[string]string{"r2": tt.r2, "r3": tt.r3}[name]}.respond(r, false)
			})
			askInOrder(list)
			go list.Run(t.Context())
			time.Sleep(3 * time.Second)
			if got := sorted(list); got != tt.want {
				t.Errorf("%+v: the list is %q", tt, got)
			}
		})
	}
}

// Each replica in turn rejects long polls, as at -max-watches, or never responds to them. It still
// serves other requests.
func TestPublishersLeaveAReplicaWhoseLongPollFails(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var broken, followed atomic.Value
			list := newPublishersOf(t, nil, func(r *http.Request) (*http.Response, error) {
				if r.URL.Query().Has("wait") {
					if followed.Store(r.URL.Hostname()); r.URL.Hostname() == broken.Load() {
						sleep(r.Context(), delay)
						return fixedResponse{status: http.StatusServiceUnavailable}.RoundTrip(r)
					}
				}
				return listAfter(r, 0, "a")
			})
			askInOrder(list)
			go list.Run(t.Context())
			for _, name := range []string{"r1", "r2", "r3", "r1"} {
				time.Sleep(30 * time.Second)
				if got := followed.Load(); got != name {
					t.Fatalf("long polls fail after %v: %s is followed, want %s", delay, got, name)
				}
				broken.Store(name)
			}
		})
	}
}

// r3 belongs to another cluster, which responds sooner. Only the publishers that ask it first, about a
// third, may follow it.
func TestStrayClusterDoesNotOvertakeASlowReplica(t *testing.T) {
	for _, stray := range []string{"", "x"} {
		captured := 0
		for range 300 {
			synctest.Test(t, func(t *testing.T) {
				list := runPublishers(t, func(r *http.Request) (*http.Response, error) {
					if r.URL.Hostname() == "r3" {
						resp, err := listAfter(r, 0, strings.Fields(stray)...)
						return withHeader(resp, "X-Raftlookup-Cluster", "other"), err
					}
					return listAfter(r, 500*time.Millisecond, "a")
				})
				if time.Sleep(10 * time.Second); sorted(list) != "a" {
					captured++
				}
			})
		}
		if captured > 150 {
			t.Errorf("%d of 300 publishers have the list %q, want about 100", captured, stray)
		}
	}
}

// r3 is cut off, and has missed the drain of a. The other two stall for a while.
func TestStalledMajorityDoesNotBringADrainedNsqdBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recovery := time.Now().Add(8 * time.Second)
		list := runPublishers(t, func(r *http.Request) (*http.Response, error) {
			if r.URL.Hostname() != "r3" {
				return listAfter(r, max(0, time.Until(recovery)), "b")
			}
			return overlayOf(r, "a")
		})
		if tried, took, err := publish(t.Context(), list); err != nil || tried[0] != b {
			t.Errorf("after %v, Publish tried %v: %v", took, tried, err)
		}
	})
}

// The same holds for a running publisher that has been through an outage before.
func TestStalledMajorityAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		quorum, stall, recovery := began.Add(5*time.Second), began.Add(10*time.Second), began.Add(19*time.Second)
		list := runPublishers(t, func(r *http.Request) (*http.Response, error) {
			switch now := time.Now(); {
			case now.Before(quorum):
				return overlayOf(r, "b")
			case r.URL.Query().Has("wait"):
				return nil, errRefused
			case now.Before(stall):
				return listAfter(r, 0, "b")
			case r.URL.Hostname() == "r3":
				return overlayOf(r, "a")
			}
			return listAfter(r, time.Until(recovery), "b")
		})
		for time.Now().Before(recovery) {
			if time.Sleep(time.Second); sorted(list) != "b" {
				t.Fatalf("after %v, the list is %q", time.Since(began), sorted(list))
			}
		}
	})
}

func TestHalfOfTheAddressesIsNoStalledMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := newPublishersOf(t, nil, func(r *http.Request) (*http.Response, error) {
			if r.URL.Hostname() == "r1" {
				return listAfter(r, time.Hour)
			}
			return overlayOf(r, "a")
		})
		askInOrder(list)
		list.source.order = list.source.order[:2]
		go list.Run(t.Context())
		if _, took, err := publish(t.Context(), list); err != nil || took != requestTimeout {
			t.Errorf("Publish returned %v after %v", err, took)
		}
	})
}

// Only the first round of an outage is repeated. Each later one takes at most 5.4 s, and its pause 2 s.
func TestOverlaysAreTakenAfterEachLaterRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var overlays atomic.Int32
		runPublishers(t, func(r *http.Request) (*http.Response, error) {
			if r.URL.Hostname() != "r3" {
				return listAfter(r, time.Hour)
			}
			if !r.URL.Query().Has("max_stale") {
				overlays.Add(1)
			}
			return overlayOf(r, "a")
		})
		time.Sleep(2 * time.Minute)
		if n := overlays.Load(); n < 15 || n > 17 {
			t.Errorf("%d requests for the overlay in two minutes", n)
		}
	})
}

// There is no quorum. r1 and r2 are proxies that try a silent replica after a 503. r3 is still starting,
// or has no nsqds yet.
func TestOverlaysOfReplicasThatTimeOut(t *testing.T) {
	empty := roundTripFunc(func(r *http.Request) (*http.Response, error) { return overlayOf(r) })
	for _, r3 := range []http.RoundTripper{fixedResponse{status: http.StatusServiceUnavailable}, empty} {
		synctest.Test(t, func(t *testing.T) {
			list := runPublishers(t, func(r *http.Request) (*http.Response, error) {
				switch {
				case r.URL.Hostname() == "r3":
					return r3.RoundTrip(r)
				case r.URL.Query().Has("max_stale"):
					return listAfter(r, time.Minute)
				}
				return overlayOf(r, "a")
			})
			time.Sleep(time.Minute)
			if got := sorted(list); got != "a" {
				t.Errorf("the list is %q", got)
			}
		})
	}
}

func TestRefusedPublishersDoNotSpin(t *testing.T) {
	for _, delay := range []time.Duration{0, 300 * time.Millisecond, time.Second} {
		for _, onlyLongPolls := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				var requests, longPolls atomic.Int32
				runPublishers(t, func(r *http.Request) (*http.Response, error) {
					requests.Add(1)
					if r.URL.Query().Has("wait") {
						longPolls.Add(1)
					} else if onlyLongPolls {
						return listAfter(r, delay, "a")
					}
					sleep(r.Context(), delay)
					return fixedResponse{status: http.StatusTooManyRequests}.RoundTrip(r)
				})
				time.Sleep(time.Minute)
				if n := requests.Load(); n > 240 {
					t.Errorf("delay %v, only long polls refused %v: %d requests in a minute", delay, onlyLongPolls, n)
				}
				if n := longPolls.Load(); n > 3*5 || (onlyLongPolls && n < 4) {
					t.Errorf("delay %v: %d refused long polls in a minute", delay, n)
				}
			})
		}
	}
}

// A proxy cuts every long poll. Later, the token is revoked.
func TestFailedLongPollsDoNotHideLaterErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		revocation := time.Now().Add(time.Minute)
		logger, output := logged()
		list := newPublishersOf(t, logger, func(r *http.Request) (*http.Response, error) {
			switch {
			case time.Now().After(revocation):
				return fixedResponse{status: http.StatusUnauthorized, body: "revoked"}.RoundTrip(r)
			case r.URL.Query().Has("wait"):
				sleep(r.Context(), 5*time.Second)
				return fixedResponse{status: http.StatusGatewayTimeout}.RoundTrip(r)
			}
			return listAfter(r, 0, "a")
		})
		go list.Run(t.Context())
		time.Sleep(2 * time.Minute)
		if !strings.Contains(output(), "revoked") {
			t.Errorf("the log does not mention the token:\n%s", output())
		}
	})
}

// At -max-watches, a replica rejects only the long polls that would have to wait.
func TestFullReplicasCauseOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var longPolls atomic.Int32
		var hasRoom atomic.Bool
		logger, output := logged()
		list := newPublishersOf(t, logger, func(r *http.Request) (*http.Response, error) {
			if r.URL.Query().Has("wait") && !hasRoom.Load() && longPolls.Add(1)%3 != 0 {
				return fixedResponse{status: http.StatusServiceUnavailable}.RoundTrip(r)
			}
			return listAfter(r, 0, "a")
		})
		go list.Run(t.Context())
		for _, want := range []int{1, 2} {
			hasRoom.Store(false)
			time.Sleep(5 * time.Minute)
			if n := strings.Count(output(), "WARN"); n != want {
				t.Errorf("%d warnings, want %d", n, want)
			}
			if n := strings.Count(output(), "Service Unavailable"); n != want {
				t.Errorf("the warnings do not name the error:\n%s", output())
			}
			hasRoom.Store(true)
			time.Sleep(2 * time.Minute)
		}
	})
}

func TestLostQuorumCausesOneWarningPerReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hasQuorum atomic.Bool
		hasQuorum.Store(true)
		logger, output := logged()
		list := newPublishersOf(t, logger, func(r *http.Request) (*http.Response, error) {
			if !hasQuorum.Load() {
				return overlayOf(r, "a")
			}
			return listAfter(r, 0, "a")
		})
		go list.Run(t.Context())
		// Between the outages, only the followed replica is seen to recover.
		for _, want := range []int{3, 4} {
			time.Sleep(time.Minute)
			hasQuorum.Store(false)
			if time.Sleep(2 * time.Minute); strings.Count(output(), "WARN") != want {
				t.Errorf("the log does not have %d warnings:\n%s", want, output())
			}
			hasQuorum.Store(true)
		}
	})
}
