package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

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
