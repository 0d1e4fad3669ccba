package pause

import (
	"context"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/host"
)

const (
	// Limit is the longest gap between two beats that is not a pause. nsqd waits one second for an answer, so
	// shorter pauses matter too. On a busy machine (load 20 on 2 processors) a goroutine may wait 400 ms for a
	// processor, which must not count as a pause.
	Limit = 600 * time.Millisecond
	// beat is the interval at which a Watch reads the clocks. A pause longer than Limit is always detected, one
	// shorter than Limit-beat never.
	beat = 100 * time.Millisecond
)

// Watch remembers when the last pause ended. Create it with New. A nil Watch detects no pause.
type Watch struct {
	read    func() reading
	onPause func(time.Duration)

	mu    sync.Mutex
	last  reading   // at the last beat
	ended time.Time // end of the last pause; zero for none
}

// New returns a Watch. Call Run at once, because the time before the first beat counts as a pause. onPause is called
// with the length of each pause. It may be nil.
func New(h host.Host, onPause func(time.Duration)) *Watch {
	if onPause == nil {
		onPause = func(time.Duration) {}
	}
	w := &Watch{read: func() reading { return readClocks(h) }, onPause: onPause}
	w.last = w.read()
	return w
}

// Run reads the clocks at each beat until the context ends, and returns nil.
func (w *Watch) Run(ctx context.Context) error {
	t := time.NewTicker(beat)
	defer t.Stop()
	for {
		w.beat()
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
	}
}

func (w *Watch) beat() {
	w.mu.Lock()
	now := w.read()
	gap := now.since(w.last)
	if gap > Limit {
		w.ended = now.at
	}
	w.last = now
	w.mu.Unlock()
	if gap > Limit {
		w.onPause(gap)
	}
}

// Since reports whether a pause overlapped the time from t until now. It also detects a pause that has just ended,
// before the next beat, because after SIGCONT any goroutine may run first.
func (w *Watch) Since(t time.Time) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.read().since(w.last) > Limit || !w.ended.IsZero() && !w.ended.Before(t)
}

// reading holds the time of each clock at one moment.
type reading struct {
	at   time.Time     // monotonic; continues while the process is stopped, and in most paused virtual machines
	boot time.Duration // since the machine started; continues also while the machine sleeps; 0 if unknown
	wall int64         // nanoseconds since 1970; set forward after a pause in which the other clocks stood still
}

func readClocks(h host.Host) reading {
	now := time.Now()
	// wall clock: after a pause of a virtual machine only this one is set forward
	return reading{at: now, boot: h.SinceBoot(), wall: now.UnixNano()}
}

// since returns the longest time since o that any of the clocks shows. A wall clock that is set forward for another
// reason looks like a pause, because the two cannot be told apart.
func (r reading) since(o reading) time.Duration {
	return max(r.at.Sub(o.at), r.boot-o.boot, time.Duration(r.wall-o.wall))
}
