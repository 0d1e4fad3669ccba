package search

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/check"
	"github.com/raftlookupd/raftlookupd/testkit/history"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// Outcome is the result of a plan.
type Outcome struct {
	// Check names the check that failed first, and Failure explains how. Both are empty if the plan
	// passed.
	Check   Check
	Failure string
	// Waived explains why the run ended early without a verdict, if it did.
	Waived string
	// ClusterTime is the sum of the virtual time for which each cluster ran.
	ClusterTime time.Duration
	// Applied counts how often each check has applied.
	Applied map[Check]int
	// Ignored holds the first failure of each check in Plan.Ignore, and the first use of each excuse.
	Ignored map[Check]string
}

// Run executes a plan, and writes the log of all replicas and steps to log. The plan does not fix the
// goroutine schedule, so a failure may take several runs to recur.
func Run(t *testing.T, plan Plan, log io.Writer) Outcome {
	r := &run{
		plan:   plan,
		owners: make(map[string]*group),
		tally:  tally{applied: make(map[Check]int), ignored: make(map[Check]string)},
	}
	result := simulation.Try(t, plan.Seed, func(w *simulation.World) {
		w.CopyLogTo(log)
		r.execute(w)
	})
	if len(result.Failures) > 0 {
		r.decide(Outcome{Check: "simulation", Failure: result.Failures[0]})
		// The simulation may still be running, so do not read its histories.
		return r.outcome
	}
	// Check the histories outside the synctest bubble, because the linearizability check's timeout
	// must use real time.
	for _, records := range r.histories {
		records.Pauses = r.pauses
		for promise, cases := range check.Cases(records) {
			r.tally.add(Check(promise), cases)
		}
		if found := check.All(records); len(found) > 0 {
			r.decide(Outcome{Check: Check("history " + found[0].Invariant), Failure: found[0].String()})
			for _, o := range records.Operations {
				_, _ = fmt.Fprintf(log, "%+v %+v\n", o, o.Response)
			}
		}
	}
	r.outcome.ClusterTime = r.clusterTime
	r.tally.copyTo(&r.outcome)
	return r.outcome
}

// run is the state of a plan that is being executed.
//
// The run's goroutines take turns. Each must hold the mutex in the turn field, and releases it only
// inside the block method. That mutex guards all state in this package, except where a type has its
// own mutex.
type run struct {
	*simulation.World
	plan Plan

	turn await.Mutex
	// ctx is canceled as soon as the run fails or is waived. Each goroutine then exits when it next
	// blocks.
	ctx    context.Context
	cancel context.CancelFunc

	groups []*group
	// owners maps each cluster ID that has been seen to its group.
	owners  map[string]*group
	faults  []*fault
	ledger  *ledger
	secrets secrets
	// activeSteps counts the steps in progress, and lastStep is when the newest step began.
	activeSteps int
	lastStep    time.Time
	// wentQuiet is true from a step of a quiet plan until the clusters have come to rest.
	wentQuiet bool
	// halfDeleted holds the names that have been deleted at the lookupds, but not yet at the nsqds.
	halfDeleted []entry
	// starts counts the starts of all daemons.
	starts int
	// lives is the source of node.life.
	lives atomic.Int64
	// timelineBegan is when the plan's timeline began, or zero.
	timelineBegan time.Time
	histories     []*history.Run
	pauses        []history.Pause
	clusterTime   time.Duration

	tally   tally
	decided sync.Once
	outcome Outcome
}

func (r *run) execute(w *simulation.World) {
	r.World = w
	r.ctx, r.cancel = context.WithCancel(w.Context())
	defer r.cancel()
	r.turn.Lock()
	defer r.turn.Unlock()
	r.ledger = newLedger(r.assert)
	w.Net.SetNormal(simnet.Link{Delay: r.plan.Latency, Jitter: r.plan.Latency})
	for i, c := range r.plan.Clusters {
		g := newGroup(r, clusterName(i), c)
		r.groups = append(r.groups, g)
		if !c.Late {
			g.foundCluster("")
		}
	}
	r.spawn(r.monitor)
	if !r.plan.Cold {
		r.must(checkFormation, r.await(time.Minute, func() error { return r.eachGroup((*group).converged) }))
	}
	r.timelineBegan = time.Now()
	for _, step := range r.plan.Steps {
		r.sleep(step.After)
		r.begin(step)
		if step.Alone {
			r.awaitSteps()
		}
	}
	r.settle(r.plan.Linger)
	for _, g := range r.groups {
		if g.installed() {
			r.clusterTime += time.Since(g.founded)
		}
	}
}

// task is a step that is being executed.
type task struct {
	*group
	Step
	rand *rand.Rand
}

func (r *run) begin(step Step) {
	r.Logf("STEP %s", step)
	a, known := actionNamed(step.Action)
	g := r.groups[step.Cluster%len(r.groups)]
	switch {
	case !known:
		r.Fatalf("unknown action %q", step.Action)
	case a.name == settle:
		r.settle(false)
	case g.installed():
		r.activeSteps++
		r.lastStep = time.Now()
		r.wentQuiet = r.plan.Quiet
		r.spawn(func() {
			defer func() { r.activeSteps-- }()
			a.do(&task{group: g, Step: step, rand: rand.New(rand.NewPCG(step.Seed, 3))})
		})
	}
}

// random returns a source of randomness for one actor. Each actor has its own, so that its choices do not
// depend on the order in which the goroutines run.
func (r *run) random(actor string) *rand.Rand {
	return rand.New(rand.NewPCG(r.plan.Seed, uint64(crc32.ChecksumIEEE([]byte(actor)))))
}

// eachGroup returns the first error that f returns for an installed group.
func (r *run) eachGroup(f func(*group) error) error {
	for _, g := range r.groups {
		if !g.installed() {
			continue
		}
		if err := f(g); err != nil {
			return fmt.Errorf("cluster %s: %w", g.name, err)
		}
	}
	return nil
}

// spawn runs f on a new goroutine that takes turns with the others.
func (r *run) spawn(f func()) {
	r.Go(func(context.Context) {
		r.turn.Lock()
		defer r.turn.Unlock()
		if r.ctx.Err() == nil {
			f()
		}
	})
}

// block calls f, and lets the other goroutines run until f returns. If the run is over, block exits
// the calling goroutine.
func (r *run) block(f func()) {
	r.turn.Unlock()
	func() {
		defer r.turn.Lock()
		f()
	}()
	if r.ctx.Err() != nil {
		runtime.Goexit()
	}
}

// together calls f concurrently for each node, and waits for all calls.
func (r *run) together(nodes []*node, f func(*node)) {
	var calls []func()
	for _, n := range nodes {
		calls = append(calls, func() { f(n) })
	}
	r.inParallel(calls...)
}

// inParallel calls the functions concurrently, and waits for all of them.
func (r *run) inParallel(calls ...func()) {
	done := make(chan struct{}, len(calls))
	for _, call := range calls {
		r.spawn(func() {
			call()
			done <- struct{}{}
		})
	}
	for range calls {
		r.block(func() {
			select {
			case <-done:
			case <-r.ctx.Done():
			}
		})
	}
}

func (r *run) sleep(d time.Duration) { r.block(func() { await.Sleep(r.ctx, d) }) }

// await polls a condition until it returns nil or the limit has passed, and returns its last result.
func (r *run) await(limit time.Duration, condition func() error) error {
	for start := time.Now(); ; {
		err := condition()
		elapsed := time.Since(start)
		if err == nil {
			return nil
		}
		if elapsed >= limit {
			return fmt.Errorf("after %s: %w", limit, err)
		}
		r.sleep(min(max(elapsed/8, 100*time.Millisecond), 2*time.Second))
	}
}

func (r *run) decide(o Outcome) { r.decided.Do(func() { r.outcome = o }) }

// waive ends the run because the plan has done something that the documentation forbids.
func (r *run) waive(why string) {
	r.Logf("WAIVED: %s", why)
	r.decide(Outcome{Waived: why})
	r.cancel()
	runtime.Goexit()
}
