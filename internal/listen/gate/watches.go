package gate

import (
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/logging"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// The kinds of requests that Watches counts.
const (
	// Stream is a /watch stream.
	Stream = "stream"
	// WaitingRead is a long poll with ?index=.
	WaitingRead = "read"
)

// topicsPerSlot is the number of topics that take about as much memory as a stream does without them.
const topicsPerSlot = 100

// Watches limits the number of concurrent watch streams and long polls, each of which holds memory
// while it waits. It is safe for concurrent use, and a nil *Watches is unlimited.
type Watches struct {
	max int
	// maxSlots stands for an amount of memory, and is 0 if only the number of requests is limited.
	maxSlots int
	log      *slog.Logger
	counters *counters.Set
	open     atomic.Int64
	slots    atomic.Int64
	lines    logging.Repeats
}

// NewWatches returns a Watches that allows the given number of concurrent requests, or nil if that
// number is 0.
func NewWatches(max int, log *slog.Logger, c *counters.Set) *Watches {
	if max == 0 {
		return nil
	}
	return &Watches{max: max, log: log, counters: c}
}

// NewWeightedWatches is like NewWatches, but also limits the slots that the requests take, unless maxSlots
// is 0. Each takes one, and a stream another for every 100 topics that it names.
func NewWeightedWatches(max, maxSlots int, log *slog.Logger, c *counters.Set) *Watches {
	w := NewWatches(max, log, c)
	if w != nil {
		w.maxSlots = maxSlots
	}
	return w
}

func slotsFor(topics int) int64 { return int64(1 + topics/topicsPerSlot) }

// Enter counts a request that names the given number of topics, until Leave is called. If the limit has
// been reached, Enter returns an api.ErrLimit and logs the error, at most once a minute per client.
// clientAddr has the form host:port.
func (w *Watches) Enter(kind, clientAddr string, topics int) error {
	if w == nil {
		return nil
	}
	limit := w.max
	if open, slots := w.open.Add(1), w.slots.Add(slotsFor(topics)); open <= int64(w.max) {
		if limit = w.maxSlots; limit == 0 || slots <= int64(limit) {
			return nil
		}
	}
	w.Leave(topics)
	err := api.Errorf(api.ErrLimit,
		"this replica has reached its limit of %d watches and long polls (-max-watches): use another replica",
		limit)
	w.counters.Add(counters.Limits, "http", "max-watches")
	host, _, _ := net.SplitHostPort(clientAddr)
	if skipped, ok := w.lines.Pass(time.Now(), host); ok {
		w.log.Warn("HTTP: rejected a watch or long poll",
			"client", clientAddr, "kind", kind, "reason", err, "left_out", skipped)
	}
	return err
}

// Leave undoes a successful Enter with the same number of topics.
func (w *Watches) Leave(topics int) {
	if w != nil {
		w.open.Add(-1)
		w.slots.Add(-slotsFor(topics))
	}
}
