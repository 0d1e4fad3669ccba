package pause

import (
	"context"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

const (
	// Limit is the longest gap between two clock readings that does not count as a pause. It must
	// be well below nsqd's one-second response timeout, but above the scheduling delay on a busy
	// machine, which can reach 400 ms at a load average of 20 on 2 cores.
	Limit = 600 * time.Millisecond
	// beat is the interval at which a Watch reads the clocks. A pause longer than Limit is always
	// detected, and a pause shorter than Limit minus beat never is.
	beat = 100 * time.Millisecond
)

// Watch remembers when the last pause ended. Create it with New. A nil Watch detects no pause.
type Watch struct {
	read    func() reading
	onPause func(time.Duration)

	mu sync.Mutex
	// last is the most recent reading of the clocks.
	last reading
	// ended is when the last pause ended, or zero.
	ended time.Time
}

// New returns a Watch. Call Run immediately, because a delay before Run first reads the clocks is
// mistaken for a pause. onPause, if not nil, is called with the length of each pause.
func New(h host.Host, onPause func(time.Duration)) *Watch {
	if onPause == nil {
		onPause = func(time.Duration) {}
	}
	w := &Watch{read: func() reading { return readClocks(h) }, onPause: onPause}
	w.last = w.read()
	return w
}

// Run reads the clocks periodically until ctx is canceled, and returns nil.
func (w *Watch) Run(ctx context.Context) error {
	for w.beat(); await.Sleep(ctx, beat); {
		w.beat()
	}
	return nil
}

func (w *Watch) beat() {
	w.mu.Lock()
	now := w.read()
	gap := now.elapsedSince(w.last)
	if gap > Limit {
		w.ended = now.monotonic
	}
	w.last = now
	w.mu.Unlock()
	if gap > Limit {
		w.onPause(gap)
	}
}

// Since reports whether the process was paused at any time between t and now. It also detects a pause that Run
// has not noticed yet, because after SIGCONT the caller's goroutine may resume first.
func (w *Watch) Since(t time.Time) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.read().elapsedSince(w.last) > Limit || !w.ended.IsZero() && !w.ended.Before(t)
}

// reading holds the time of each clock at one moment.
type reading struct {
	// monotonic is the time on the monotonic clock. That clock keeps running while the process is
	// stopped, and also in most paused virtual machines.
	monotonic time.Time
	// boot is the time since boot, which also keeps running while the machine is suspended. It is 0
	// if unknown.
	boot time.Duration
	// wall is the Unix time in nanoseconds. Some pauses stop the other two clocks. The wall clock
	// reveals these pauses by jumping forward afterwards.
	wall int64
}

func readClocks(h host.Host) reading {
	now := time.Now()
	return reading{monotonic: now, boot: h.SinceBoot(), wall: now.UnixNano()} //nolint:forbidigo // See reading.wall.
}

// elapsedSince returns the time that has passed since an earlier reading, according to the clock
// that advanced the most. If the wall clock is stepped forward for another reason, that looks like
// a pause too.
func (r reading) elapsedSince(o reading) time.Duration {
	return max(r.monotonic.Sub(o.monotonic), r.boot-o.boot, time.Duration(r.wall-o.wall))
}
