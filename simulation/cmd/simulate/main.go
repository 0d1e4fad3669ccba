// Command simulate runs the search package's plans for a range of seeds, and shrinks the plans that
// fail. See docs/simulation.md.
//
// Plans run in worker processes, because a daemon that panics or stops the virtual clock crashes or
// hangs the whole process.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation/search"
)

// runner distributes plans over the workers and reports their outcomes.
type runner struct {
	first   uint64
	seeds   uint64
	workers int
	// If the plan field is not nil, that plan is run instead of the one drawn from each seed.
	plan        *search.Plan
	dir         string
	maxFailures int
	shrinkFor   time.Duration

	mu                     sync.Mutex
	begun                  uint64
	passed, waived, failed int
	clusterTime            time.Duration
}

func main() {
	if os.Getenv(workerVariable) != "" {
		serve()
	}
	var r runner
	flag.Uint64Var(&r.first, "seed", 0, "the first seed; 0 picks a new one")
	flag.Uint64Var(&r.seeds, "seeds", 100, "how many seeds to run")
	flag.IntVar(&r.workers, "workers", runtime.GOMAXPROCS(0), "how many seeds to run at a time")
	flag.StringVar(&r.dir, "dir", filepath.Join(os.TempDir(), "raftlookupd-simulate"), "where to keep failures")
	flag.IntVar(&r.maxFailures, "failures", 1, "stop after this many failures")
	flag.DurationVar(&r.shrinkFor, "shrink", 2*time.Minute, "how long to spend on reducing each failure")
	planFile := flag.String("plan", "", "run the plan in this `file` repeatedly, instead of drawing plans")
	flag.Parse()
	if r.first == 0 {
		r.first = 1 + rand.Uint64N(1e9)
	}
	if *planFile != "" {
		content, err := os.ReadFile(*planFile)
		exitOn(err)
		exitOn(json.Unmarshal(content, &r.plan))
	}
	exitOn(os.MkdirAll(r.dir, 0o755))

	fmt.Printf("Running seeds %d to %d.\n", r.first, r.first+r.seeds-1)
	began := time.Now()
	var workers sync.WaitGroup
	for range r.workers {
		workers.Go(r.work)
	}
	workers.Wait()
	fmt.Printf("%s, in %s.\n", r.summary(), time.Since(began).Round(time.Second))
	if r.failed > 0 {
		os.Exit(1)
	}
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "simulate:", err)
		os.Exit(2)
	}
}

func (r *runner) summary() string {
	return fmt.Sprintf("%d seeds passed, %d failed and %d ended without a verdict; %.1f cluster-hours",
		r.passed, r.failed, r.waived, r.clusterTime.Hours())
}

// work runs seeds on one worker until none is left.
func (r *runner) work() {
	var w worker
	defer func() { _ = w.stop() }()
	for {
		seed, ok := r.next()
		if !ok {
			return
		}
		plan := search.Draw(seed)
		if r.plan != nil {
			plan = *r.plan
		}
		base := filepath.Join(r.dir, fmt.Sprint(seed))
		outcome := w.run(plan, base+".log")
		r.count(seed, outcome)
		if outcome.Check == "" {
			_ = os.Remove(base + ".log")
		} else {
			r.report(&w, seed, plan, outcome, base)
		}
	}
}

func (r *runner) next() (seed uint64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.begun == r.seeds || r.failed >= r.maxFailures {
		return 0, false
	}
	r.begun++
	return r.first + r.begun - 1, true
}

func (r *runner) count(seed uint64, outcome search.Outcome) {
	const progressEvery = 50
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case outcome.Check != "":
		r.failed++
		fmt.Printf("Seed %d FAILED %q %s\n", seed, outcome.Check, firstLine(outcome.Failure))
	case outcome.Waived != "":
		r.waived++
		fmt.Printf("Seed %d has no verdict: %s.\n", seed, outcome.Waived)
	default:
		r.passed++
		r.clusterTime += outcome.ClusterTime
	}
	if (r.passed+r.failed+r.waived)%progressEvery == 0 {
		fmt.Printf("So far %s.\n", r.summary())
	}
}

// report shrinks a failing plan, and saves the result together with the log of its last failure. The
// base argument is the path of both files, without the extension.
func (r *runner) report(w *worker, seed uint64, plan search.Plan, outcome search.Outcome, base string) {
	// The goroutine schedule is not repeatable, so each variant of the plan is run several times to
	// see whether it fails.
	const attempts = 3
	steps, deadline := len(plan.Steps), time.Now().Add(r.shrinkFor)
	plan = search.Shrink(plan, func(candidate search.Plan) bool {
		for i := 0; i < attempts && time.Now().Before(deadline); i++ {
			if got := w.run(candidate, base+".tmp"); got.Check == outcome.Check {
				outcome = got
				exitOn(os.Rename(base+".tmp", base+".log"))
				return true
			}
		}
		return false
	})
	_ = os.Remove(base + ".tmp")
	encoded, err := json.MarshalIndent(plan, "", "  ")
	exitOn(err)
	exitOn(os.WriteFile(base+".json", encoded, 0o644))
	fmt.Printf("\nSeed %d, with %d of its %d steps:\n%s%s\nThe log is %s.log. To run it again: "+
		"make simulate SIMFLAGS='-plan %[6]s.json'\n\n",
		seed, len(plan.Steps), steps, plan, firstLine(outcome.Failure), base)
}
