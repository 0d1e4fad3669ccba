package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

// overlaid is a replica whose local reads include the uncommitted changes in more.
type overlaid struct {
	*fakeReplica
	more *fakeReplica
	// base is the committed state that the overlay was copied from. If it is nil, the overlay is
	// always up to date.
	base *fsm.State
}

func (o *overlaid) ReadFresh(ctx context.Context, level consistency.Level, topic string) (*fsm.State, error) {
	s, err := o.fakeReplica.ReadFresh(ctx, level, topic)
	if level != consistency.Local || err != nil {
		return s, err
	}
	return o.more.registry.State().Over(cmp.Or(o.base, s)), nil
}

func (o *overlaid) Ready() (bool, string) { return true, "serves an overlay" }

// A response that includes uncommitted changes is marked by a header, has no ETag, and reports only
// committed indexes.
func TestOverlayResponses(t *testing.T) {
	o := &overlaid{fakeReplica: newFakeReplica(t), more: newFakeReplica(t)}
	for _, f := range []*fakeReplica{o.fakeReplica, o.more} {
		f.apply(t, fsm.CreateTopic("t"))
	}
	o.more.apply(t, fsm.CreateChannel("t", "c"))
	o.more.apply(t, fsm.CreateTopic("new"))
	s := start(t, Config{Replica: o})
	plain := get(t, s, "/lookup?topic=t&consistency=linearizable")
	if plain.header.Get(headerTag) == "" || plain.header.Get(headerOverlay) != "" {
		t.Fatalf("header without an overlay: %v", plain.header)
	}
	for target, want := range map[string]string{
		"/lookup?topic=t":                  `{"channels":["c"],"producers":[]}`,
		"/lookup?topic=t&index=1":          `{"channels":["c"],"producers":[]}`, // changed after index 1
		"/lookup?topic=t&index=2&wait=1ms": `{"channels":["c"],"producers":[]}`,
		"/lookup?topic=new":                `{"channels":[],"producers":[]}`,
		"/topics":                          `{"topics":["new","t"]}`,
	} {
		a := get(t, s, target, "If-None-Match", plain.header.Get(headerTag)+", *")
		a.expect(t, target, 200, want)
		if a.header.Get(headerOverlay) != "true" || a.header.Get(headerTag) != "" ||
			a.header.Get(headerIndex) != "2" || a.header.Get(headerApplied) != "2" {
			t.Errorf("%s: header %v", target, a.header)
		}
	}
	if body := exchange(t, s.addr, "GET /readyz?verbose", ""); !strings.Contains(body,
		"ready: yes: serves an overlay\n") {
		t.Error(body)
	}
}

type partiallyOverlaid struct{ *overlaid }

func (partiallyOverlaid) HasPartialView() bool { return true }

func TestPartialViewIsMarked(t *testing.T) {
	o := &overlaid{fakeReplica: newFakeReplica(t), more: newFakeReplica(t)}
	o.apply(t, fsm.CreateTopic("t"))
	complete, partial := start(t, Config{Replica: o}), start(t, Config{Replica: partiallyOverlaid{o}})
	for _, tt := range []struct {
		s            *running
		target, want string
	}{
		{partial, "/lookup?topic=t", "partial"},
		{partial, "/topics", "partial"},
		{partial, "/lookup?topic=t&consistency=linearizable", ""},
		{complete, "/lookup?topic=t", ""},
	} {
		if got := get(t, tt.s, tt.target).header.Get(headerView); got != tt.want {
			t.Errorf("%s: the view is %q, want %q", tt.target, got, tt.want)
		}
	}
}

// A stream sends only committed changes, because its client may resume at a replica that lacks the
// uncommitted ones. It also ignores the overlay's base, which may be outdated.
func TestWatchIgnoresOverlay(t *testing.T) {
	o := &overlaid{fakeReplica: newFakeReplica(t), more: newFakeReplica(t)}
	o.base = o.registry.State()
	var want []string
	// The last topic is on a second page, for which the registry is read again.
	for n := range watchPage + 1 {
		name := fmt.Sprintf("t%04d", n)
		for _, f := range []*fakeReplica{o.fakeReplica, o.more} {
			f.apply(t, fsm.CreateTopic(name))
		}
		o.more.apply(t, fsm.CreateChannel(name, "c"))
		want = append(want, fmt.Sprintf(`0 topic {"topic":%q,"index":%d,`+nobody, name, n+2))
	}
	cfg := quick(o.fakeReplica)
	cfg.Replica = o
	openWatch(t, start(t, cfg), "", "").expect(want...)
}

// outdatedOverlay is a replica whose registry is up to date, but whose overlay is an hour old.
type outdatedOverlay struct{ *overlaid }

func (outdatedOverlay) OverlayOutdated() (time.Time, bool) { return time.Now().Add(-time.Hour), true }

// The age of an outdated overlay counts only against the responses that depend on it.
func TestOutdatedOverlay(t *testing.T) {
	o := &overlaid{fakeReplica: newFakeReplica(t), more: newFakeReplica(t)}
	for _, f := range []*fakeReplica{o.fakeReplica, o.more} {
		f.apply(t, fsm.CreateTopic("changed"))
		f.apply(t, fsm.CreateTopic("unchanged"))
	}
	o.base = o.registry.State()
	o.more.apply(t, fsm.CreateChannel("unchanged", "pending"))
	o.apply(t, fsm.CreateChannel("changed", "committed"))
	s := start(t, Config{Replica: outdatedOverlay{o}})

	const stale = "/lookup?topic=changed&max_stale=1m"
	if a := get(t, s, stale); a.code != 503 {
		t.Errorf("%s: got the status %d, want 503", stale, a.code)
	}
	for target, channel := range map[string]string{
		"/lookup?topic=changed&max_stale=1m&consistency=leader": "committed",
		"/lookup?topic=changed&max_stale=1m&index=2":            "committed",
		"/lookup?topic=unchanged&max_stale=1m&index=3&wait=1ms": "pending",
	} {
		get(t, s, target).expect(t, target, 200, fmt.Sprintf(`{"channels":[%q],"producers":[]}`, channel))
	}
}

// rejoining is a replica that commits again, but still serves a view that lags its registry.
type rejoining struct{ outdatedOverlay }

func (rejoining) UsesView() bool { return true }

// A long poll must not get a view that is older than its index, even if the registry has reached it.
func TestLongPollAheadOfTheView(t *testing.T) {
	o := &overlaid{fakeReplica: newFakeReplica(t), more: newFakeReplica(t)}
	for _, f := range []*fakeReplica{o.fakeReplica, o.more} {
		f.apply(t, fsm.CreateTopic("t"))
	}
	o.base = o.registry.State()
	o.apply(t, fsm.CreateChannel("t", "committed"))
	s := start(t, Config{Replica: rejoining{outdatedOverlay{o}}})

	const ahead, level = "/lookup?topic=t&index=3&wait=1ms", "/lookup?topic=t&index=2&wait=1ms"
	get(t, s, ahead).expect(t, ahead, 503, `{"message":"INDEX_NOT_REACHED"}`)
	get(t, s, level).expect(t, level, 200, `{"channels":[],"producers":[]}`)

	// No change of the view wakes a long poll, so it must not wait for long.
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		code, _ := ask(New(Config{Replica: s.cfg.Replica}), "/lookup?topic=t&index=2&wait=10m", "")
		if waited := time.Since(began); code != 200 || waited != viewWait {
			t.Errorf("got %d after %s, want %s", code, waited, viewWait)
		}
	})
}

// reconnecting is a replica that is stale when it is first asked, and fresh from then on.
type reconnecting struct {
	*overlaid
	asked atomic.Bool
}

func (r *reconnecting) FreshAsOf() time.Time {
	if r.asked.Swap(true) {
		return time.Now()
	}
	return time.Now().Add(-time.Hour)
}

// A leader read that is repeated after an election must not fall back to the overlay.
func TestRepeatedLeaderReadIgnoresOverlay(t *testing.T) {
	o := &overlaid{fakeReplica: newFakeReplica(t), more: newFakeReplica(t)}
	o.more.apply(t, fsm.CreateTopic("pending"))
	const target = "/topics?consistency=leader&max_stale=1m"
	get(t, start(t, Config{Replica: &reconnecting{overlaid: o}}), target).expect(t, target, 200, `{"topics":[]}`)
}
