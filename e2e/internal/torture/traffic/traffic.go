package traffic

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// These are the numbers of clients. Together they send about 150 requests per second, which two
// cores can handle alongside five replicas.
const (
	changers = 6
	watchers = 3
	nsqds    = 6
	visitors = 6
)

const (
	// pauseBetween is a client's longest pause between two requests. In runs longer than
	// pausesGrowAfter the pause grows in proportion to the length of the run, so that the records
	// stay small enough to check.
	pauseBetween    = 60 * time.Millisecond
	pausesGrowAfter = time.Hour
)

// Traffic is the set of all clients in a run.
type Traffic struct {
	fleet *fleet.Fleet
	out   *history.Writer
	begin time.Time
	seed  uint64
	// pause is pauseBetween, scaled for the length of the run.
	pause time.Duration

	loops sync.WaitGroup
	// active is the context of the clients that make changes, read and publish.
	active context.Context
	// cancelActive cancels the active context.
	cancelActive context.CancelFunc
	// endRest stops the clients that only observe.
	endRest context.CancelFunc

	mu    sync.Mutex
	lives map[string]int
	// topics is in order of first use.
	topics []usedTopic
	ghosts map[sighting]*history.Ghost
	// stoppedAt holds the time when each departed nsqd stopped.
	stoppedAt map[string]history.Moment
	marked    map[string]string
	// respondedCount counts the operations that got a response.
	respondedCount int

	// published holds the messages that real nsqds have acknowledged.
	published []string
}

// Start starts all clients for a run of the given length. Times in the records are relative to
// begin.
func Start(
	ctx context.Context,
	f *fleet.Fleet,
	out *history.Writer,
	begin time.Time,
	length time.Duration,
	seed uint64,
) *Traffic {
	t := &Traffic{
		fleet:     f,
		out:       out,
		begin:     begin,
		seed:      seed,
		lives:     map[string]int{},
		marked:    map[string]string{},
		pause:     time.Duration(float64(pauseBetween) * max(1, length.Hours()/pausesGrowAfter.Hours())),
		ghosts:    map[sighting]*history.Ghost{},
		stoppedAt: map[string]history.Moment{},
	}
	var listening context.Context
	t.active, t.cancelActive = context.WithCancel(ctx)
	listening, t.endRest = context.WithCancel(ctx)
	for i := range changers {
		t.loops.Go(func() { t.keepChanging(t.active, fmt.Sprint("changer-", i+1), t.random(i)) })
	}
	for i := range nsqds {
		t.loops.Go(func() {
			t.simulate(t.active, fmt.Sprint("nsqd-", i+1), topicNames(fmt.Sprint("of-nsqd-", i+1)), t.random(100+i))
		})
	}
	for i := range visitors {
		t.loops.Go(func() { t.visit(t.active, fmt.Sprint("visitor-", i+1), t.random(300+i)) })
	}
	for i := range watchers {
		t.loops.Go(func() { t.watch(listening, fmt.Sprint("watcher-", i+1), t.random(200+i)) })
	}
	t.loops.Go(func() { t.operate(t.active, t.random(500)) })
	t.loops.Go(func() { t.drain(t.active, t.random(600)) })
	t.loops.Go(func() { t.examine(listening) })
	t.loops.Go(func() { t.noteStalls(listening) })
	t.loops.Go(func() { t.retire(t.active, t.random(400)) })
	t.loops.Go(func() { t.lookForGhosts(listening) })
	return t
}

// random returns a client's own random source, so that a seed always produces the same requests.
func (t *Traffic) random(client int) *rand.Rand { return rand.New(rand.NewPCG(t.seed, uint64(client))) }

func (t *Traffic) now() history.Moment { return time.Since(t.begin) }

// Restarted records that a replica is being restarted, so that resource use is tracked separately
// for the old process and the new one.
func (t *Traffic) Restarted(replica string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lives[replica]++
}

func (t *Traffic) life(replica string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lives[replica]
}

// ResponseCount returns the number of HTTP operations that got a response.
func (t *Traffic) ResponseCount() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.respondedCount
}

// Stop stops the changes, waits until the /watch streams have delivered the last change, and
// records the final state. All faults must have ended.
func (t *Traffic) Stop(ctx context.Context, consumers []*fleet.Consumer) error {
	t.cancelActive()
	err := t.mark(ctx)
	t.endRest()
	t.loops.Wait()
	t.noteGhosts()
	if err == nil {
		err = t.conclude(ctx)
	}
	return errors.Join(err, t.deliver(ctx, consumers))
}

// Abandon stops all clients immediately, without recording a final state.
func (t *Traffic) Abandon() {
	t.cancelActive()
	t.endRest()
	t.loops.Wait()
}

func pick[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }
