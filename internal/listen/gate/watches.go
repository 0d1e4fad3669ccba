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

// Watches limits the number of concurrent watch streams and long polls, each of which holds memory
// while it waits. It is safe for concurrent use, and a nil *Watches is unlimited.
type Watches struct {
	max      int
	log      *slog.Logger
	counters *counters.Set
	open     atomic.Int64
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

// Enter counts a request until Leave is called. If the limit has been reached, Enter returns an
// api.ErrLimit and logs the error, at most once a minute per client. clientAddr has the form
// host:port.
func (w *Watches) Enter(kind, clientAddr string) error {
	if w == nil || w.open.Add(1) <= int64(w.max) {
		return nil
	}
	w.Leave()
	err := api.Errorf(api.ErrLimit,
		"this replica has reached its limit of %d watches and long polls (-max-watches): use another replica",
		w.max)
	w.counters.Add(counters.Limits, "http", "max-watches")
	host, _, _ := net.SplitHostPort(clientAddr)
	if skipped, ok := w.lines.Pass(time.Now(), host); ok {
		w.log.Warn("HTTP: rejected a watch or long poll",
			"client", clientAddr, "kind", kind, "reason", err, "left_out", skipped)
	}
	return err
}

// Leave releases the slot taken by a successful Enter.
func (w *Watches) Leave() {
	if w != nil {
		w.open.Add(-1)
	}
}
