package traffic

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/torture/history"
)

// Numbers of clients. Together they send some 150 requests a second, which two processors can handle beside five
// replicas.
const (
	changers = 6
	watchers = 3
	nsqds    = 6
	visitors = 6
)

const (
	// pauseBetween is the longest pause of a client between two requests, in runs of up to pausesGrowAfter. In longer
	// runs it grows with the length, so that the records stay small enough to be judged.
	pauseBetween    = 60 * time.Millisecond
	pausesGrowAfter = time.Hour
)

// Traffic has all clients of a run.
type Traffic struct {
	fleet *fleet.Fleet
	out   *history.Writer
	begin time.Time
	seed  uint64
	pause time.Duration // see pauseBetween

	loops   sync.WaitGroup
	active  context.Context    // of the clients that change, read and publish
	end     context.CancelFunc // ends active
	endRest context.CancelFunc // ends the clients that only listen

	mu     sync.Mutex
	lives  map[string]int
	topics []usedTopic // in the order of their first use
	ghosts map[sighting]*history.Ghost
	ended  map[string]history.Moment // visitors that have ended
	marked map[string]string
	done   int // answered operations

	published []string // messages that real nsqds have taken
}

// Start starts all clients for a run of the given length. begin is the moment 0 of the records.
func Start(
	ctx context.Context,
	f *fleet.Fleet,
	out *history.Writer,
	begin time.Time,
	length time.Duration,
	seed uint64,
) *Traffic {
	t := &Traffic{
		fleet:  f,
		out:    out,
		begin:  begin,
		seed:   seed,
		lives:  map[string]int{},
		marked: map[string]string{},
		pause:  time.Duration(float64(pauseBetween) * max(1, length.Hours()/pausesGrowAfter.Hours())),
		ghosts: map[sighting]*history.Ghost{},
		ended:  map[string]history.Moment{},
	}
	var listening context.Context
	t.active, t.end = context.WithCancel(ctx)
	listening, t.endRest = context.WithCancel(ctx)
	for i := range changers {
		t.loops.Go(func() { t.change(t.active, fmt.Sprint("changer-", i+1), t.random(i)) })
	}
	for i := range nsqds {
		t.loops.Go(func() {
			t.simulate(t.active, fmt.Sprint("nsqd-", i+1), several(fmt.Sprint("of-nsqd-", i+1)), t.random(100+i))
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

// random returns the random source of a client, so that a seed always gives the same requests.
func (t *Traffic) random(client int) *rand.Rand { return rand.New(rand.NewPCG(t.seed, uint64(client))) }

func (t *Traffic) now() history.Moment { return time.Since(t.begin) }

// Restarted counts the starts of a replica. The resources of its previous process do not count for the new one.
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

// Answered returns the number of answered HTTP operations.
func (t *Traffic) Answered() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.done
}

// Stop ends the changes, waits until the streams have sent the last one, and records the final state. All faults must
// have ended.
func (t *Traffic) Stop(ctx context.Context, consumers []*fleet.Consumer) error {
	t.end()
	err := t.mark(ctx)
	t.endRest()
	t.loops.Wait()
	t.noteGhosts()
	if err == nil {
		err = t.conclude(ctx)
	}
	return errors.Join(err, t.deliver(ctx, consumers))
}

// Abandon ends all clients at once, and records no final state.
func (t *Traffic) Abandon() {
	t.end()
	t.endRest()
	t.loops.Wait()
}

func pick[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }
