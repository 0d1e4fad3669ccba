package overlay

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/fsm"
)

// BenchmarkStart copies a registry of 100,000 topics with one producer each. Reads wait for this
// copy once, when the overlay starts.
func BenchmarkStart(b *testing.B) {
	registry, j := fsm.New(), journal.New("id", 1)
	add := func(c fsm.Change) {
		if _, err := j.Append(c, nil); err != nil {
			b.Fatal(err)
		}
	}
	add(fsm.OpenReplica("r1"))
	add(fsm.OpenSession(fsm.ProducerInfo{
		RemoteAddress:    "10.0.0.1:5",
		Hostname:         "h",
		BroadcastAddress: "n",
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}))
	for n := range 100_000 {
		add(fsm.Register(2, fmt.Sprintf("topic-%d", n), ""))
	}
	entries, _ := j.Pending(1)
	for _, e := range entries {
		o, err := registry.Apply(registry.Head().Index()+1, e)
		if err != nil || o.Err != nil {
			b.Fatal(err, o)
		}
		j.Observe(o.Last, o.Result)
	}
	add(fsm.CreateTopic("pending"))
	for b.Loop() {
		o := &Overlay{
			Log:          slog.New(slog.DiscardHandler),
			Replica:      "id",
			Journal:      j,
			Registry:     registry,
			RegistryAsOf: time.Now,
		}
		if s := o.Start(); s.Committed() == s {
			b.Fatal("the pending topic is missing")
		}
	}
}
