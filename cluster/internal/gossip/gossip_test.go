package gossip

import (
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/memberlist"
)

// After concurrent calls of Update, the other replicas have the latest Meta.
func TestUpdateSendsTheLatestMeta(t *testing.T) {
	var changes atomic.Uint64
	describe := func() Meta {
		m := Meta{ID: "a", Name: "a", Format: changes.Add(1)}
		runtime.Gosched()
		return m
	}
	g := startNode(t, "a", func(c *Callbacks) { c.Describe = describe })
	for range 100 {
		var all sync.WaitGroup
		for range 8 {
			all.Go(g.Update)
		}
		all.Wait()
		if told, err := decodeMeta(g.List.LocalNode().Meta); err != nil || told.Format != changes.Load() {
			t.Fatalf("the last of %d changes that is told is %d (%v)", changes.Load(), told.Format, err)
		}
	}
}

// Gossip does not start with a description that is too long to send. The others would not know the replica.
func TestTooLongDescription(t *testing.T) {
	describe := func() Meta { return Meta{ID: "a", Name: strings.Repeat("n", maxMeta)} }
	g, err := Start(Config{Bind: "127.0.0.1:0", Advertise: "127.0.0.1"},
		Callbacks{Describe: describe, Learn: func(Member) {}}, NewMembers(), slog.New(slog.DiscardHandler))
	if err == nil {
		_ = g.Close()
	}
	if err == nil || !strings.Contains(err.Error(), "shorten them") {
		t.Errorf("error %v", err)
	}
}

func TestBind(t *testing.T) {
	for address, want := range map[string]string{
		":1":          "",
		"0.0.0.0:1":   "0.0.0.0",
		"127.0.0.2:1": "127.0.0.2",
		"localhost:1": "127.0.0.1",
		"[::1]:1":     "::1",
	} {
		mc := memberlist.DefaultLANConfig()
		if err := bind(mc, Config{Bind: address, Advertise: "127.0.0.1"}); err != nil ||
			mc.BindAddr != want || mc.BindPort != 1 {
			t.Errorf("%s listens on %q port %d (%v), want %q port 1", address, mc.BindAddr, mc.BindPort, err, want)
		}
	}
	if err := bind(memberlist.DefaultLANConfig(),
		Config{Bind: "no.such.host.invalid:1", Advertise: "127.0.0.1"}); err == nil {
		t.Error("a name without an address is taken")
	}
}
