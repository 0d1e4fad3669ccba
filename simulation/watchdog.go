package simulation

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// beatInterval is how often, in virtual time, the bubble tells the watchdog that its clock is moving.
	beatInterval = 20 * time.Millisecond
	// checkInterval is how often, in real time, the watchdog checks the bubble.
	checkInterval = time.Second
	// blockedChecks is how many consecutive checks must find every goroutine in the synctest bubble
	// blocked before the watchdog gives up. A lock's holder can be at work without being seen: it may
	// belong to another test, and the runtime takes a goroutine out of its bubble while it starts or
	// assists a garbage collection. On a busy machine, that can last for several checks.
	blockedChecks = 30
	// busyChecks is how many consecutive checks may find that virtual time has not advanced before
	// the watchdog assumes an endless loop.
	busyChecks = 60
)

// watchdog runs outside a synctest bubble and detects that the bubble's clock has stopped. Virtual
// time advances only when every goroutine is durably blocked. Waiting for a sync.Mutex or for real
// I/O does not count as durably blocked, so a lock that is held across a sleep hangs the bubble.
type watchdog struct {
	beats atomic.Uint64
	// bubble is how stack traces label the bubble's goroutines.
	bubble atomic.Pointer[string]
}

var bubbleLabel = regexp.MustCompile(`synctest bubble \d+\]`)

// beat must be called inside the bubble. It reports the passing of virtual time until the returned
// function is called.
func (d *watchdog) beat() (stop func()) {
	header := make([]byte, 256)
	label := string(bubbleLabel.Find(header[:runtime.Stack(header, false)]))
	d.bubble.Store(&label)
	stopped := make(chan struct{})
	go func() {
		ticker := time.NewTicker(beatInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				d.beats.Add(1)
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}

// watch must be called outside the bubble. It returns nil when the done channel is closed, or an error when the
// clock has stopped. patience is blockedChecks, unless a test stops the clock on purpose.
func (d *watchdog) watch(done <-chan struct{}, patience int) error {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	var last uint64
	for still, blocked := 0, 0; ; {
		select {
		case <-done:
			return nil
		case <-ticker.C:
		}
		if beats := d.beats.Load(); beats != last || d.bubble.Load() == nil {
			last, still, blocked = beats, 0, 0
			continue
		}
		still++
		blocked++
		if !isStuck(d.goroutines()) {
			blocked = 0
		}
		switch {
		case blocked >= patience:
			return fmt.Errorf("virtual time has stopped: a goroutine waits for a sync.Mutex (use await.Mutex for a "+
				"lock that is held across a wait) or for something outside the bubble\n\n%s", d.describeGoroutines())
		case still >= busyChecks:
			return fmt.Errorf("virtual time has stopped: a goroutine loops without sleeping\n\n%s",
				d.describeGoroutines())
		}
	}
}

// goroutines returns the stack of each goroutine in the bubble.
func (d *watchdog) goroutines() []string {
	label := d.bubble.Load()
	if label == nil {
		return nil
	}
	all := make([]byte, 1<<20)
	for {
		if n := runtime.Stack(all, true); n < len(all) {
			return slices.DeleteFunc(strings.Split(string(all[:n]), "\n\n"), func(stack string) bool {
				return !strings.Contains(headerOf(stack), *label)
			})
		}
		all = make([]byte, 2*len(all))
	}
}

// describeGoroutines returns the stacks in the bubble, beginning with those that keep its clock from advancing.
func (d *watchdog) describeGoroutines() string {
	var culprits, others []string
	for _, stack := range d.goroutines() {
		if isDurablyBlocked(stack) {
			others = append(others, stack)
		} else {
			culprits = append(culprits, stack)
		}
	}
	return strings.Join(append(culprits, others...), "\n\n")
}

// headerOf returns a stack's first line, such as "goroutine 7 [select (durable), synctest bubble 1]:".
func headerOf(stack string) string {
	header, _, _ := strings.Cut(stack, "\n")
	return header
}

// busyState also matches waits inside the runtime, such as a goroutine waiting for its turn to stop
// the world.
var busyState = regexp.MustCompile(`\[(running|runnable|syscall|preempted|GC |semacquire|stopping the world)`)

// isStuck reports whether goroutines with these stacks keep the clock from advancing without doing
// any work. If all of them are durably blocked, the runtime is merely waiting for a processor.
func isStuck(stacks []string) bool {
	stopsClock := func(stack string) bool { return !isDurablyBlocked(stack) }
	return slices.ContainsFunc(stacks, stopsClock) && !slices.ContainsFunc(stacks, isBusy)
}

func isDurablyBlocked(stack string) bool { return strings.Contains(headerOf(stack), "(durable)") }

func isBusy(stack string) bool { return busyState.MatchString(headerOf(stack)) }
