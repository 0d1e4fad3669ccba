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
	Stream      = "stream" // of /watch
	WaitingRead = "read"   // with ?index=
)

// Watches bounds how many requests wait for changes at the same time, because each keeps memory for
// as long as it waits. A nil one has no bound. Its methods may be called from any goroutine.
type Watches struct {
	max      int
	log      *slog.Logger
	counters *counters.Set
	open     atomic.Int64
	lines    logging.Repeats
}

// NewWatches returns Watches for up to max requests, or nil if max is 0, for no limit.
func NewWatches(max int, log *slog.Logger, c *counters.Set) *Watches {
	if max == 0 {
		return nil
	}
	return &Watches{max: max, log: log, counters: c, lines: logging.Repeats{Every: logging.RepeatEvery}}
}

// Enter counts a request of that kind until Leave. It returns an api.ErrLimit if there are too
// many. It logs that once a minute for each client, whose address is host:port.
func (w *Watches) Enter(kind, client string) error {
	if w == nil || w.open.Add(1) <= int64(w.max) {
		return nil
	}
	w.Leave()
	err := api.Errorf(api.ErrLimit,
		"this replica has %d streams and waiting reads already, and -max-watches allows no more: ask another replica",
		w.max)
	w.counters.Add(counters.Limits, "http", "max-watches")
	host, _, _ := net.SplitHostPort(client)
	if skipped, ok := w.lines.Pass(time.Now(), host); ok {
		w.log.Warn("HTTP: refused to wait for changes",
			"client", client, "kind", kind, "reason", err, "left_out", skipped)
	}
	return err
}

// Leave ends the count of a request for which Enter has returned nil.
func (w *Watches) Leave() {
	if w != nil {
		w.open.Add(-1)
	}
}
