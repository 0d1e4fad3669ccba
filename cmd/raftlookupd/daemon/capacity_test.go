package daemon

import (
	"io"
	"log/slog"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
)

func TestLimitsFollowTheCapacity(t *testing.T) {
	const unlimited = 10_000
	small := Capacity{Memory: 128 << 20, OpenFiles: 524288}
	for _, c := range []struct {
		capacity      Capacity
		args          []string
		watches, idle int
	}{
		{Capacity{}, nil, unlimited, 0},
		{small, nil, 1280, 640},
		{Capacity{Memory: 1 << 30, OpenFiles: 1024}, nil, 512, 256},
		{Capacity{OpenFiles: 1024}, nil, 512, 256},
		{small, []string{"-max-connections=100"}, 50, 25},
		{small, []string{"-max-connections=1"}, 1, 1},
		{small, []string{"-max-watches=2000"}, 2000, 640},
		{small, []string{"-max-watches=0"}, unlimited, 640},
	} {
		cfg, err := config.Parse(c.args, nil, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		d := New(cfg, slog.New(slog.DiscardHandler))
		d.Capacity = c.capacity
		watches := 0
		for w := d.newWatches(); watches < unlimited && w.Enter(gate.Stream, "", 1) == nil; {
			watches++
		}
		if idle := d.Capacity.idleConnections(cfg.Security.MaxConnections); watches != c.watches || idle != c.idle {
			t.Errorf("%+v with %q: %d watches and %d idle connections", c.capacity, c.args, watches, idle)
		}
	}
}
