package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/tools/cmd/mutants/internal/planted"
)

// test is one test function.
type test struct {
	name string
	took time.Duration
	// reaches holds the IDs of the bugs that would have an effect in the test.
	reaches map[int]bool
}

// timeout returns how long the test may run before it counts as hung. The result is much longer
// than the test takes without a bug, but no more than the given limit.
func (t test) timeout(limit time.Duration) time.Duration { return min(limit, 10*time.Second+10*t.took) }

// program is the test binary of one package, with all bugs compiled in. The binary runs in the
// package's directory, because tests read files there.
type program struct {
	path, pkg string
	// limit is the timeout for one test.
	limit time.Duration
	// tests is sorted by duration, fastest first.
	tests []test
}

// command returns a command that runs the binary with the given environment variables.
func (p *program) command(ctx context.Context, env []string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, p.path, args...)
	c.Dir = p.pkg
	// A killed test leaves its temporary files behind, so put them in the binary's directory, which
	// is removed afterwards.
	c.Env = slices.Concat(os.Environ(), env, []string{"TMPDIR=" + filepath.Dir(p.path)})
	return c
}

// run runs one test, and returns an error if it fails twice in a row. The second run keeps a flaky
// failure on a busy machine from counting.
func (p *program) run(ctx context.Context, name string, limit time.Duration, env ...string) (err error) {
	var out []byte
	for range 2 {
		out, err = p.command(ctx, env, "-test.failfast", "-test.timeout", limit.String(), "-test.run", "^"+name+"$").
			CombinedOutput()
		if err == nil {
			return nil
		}
	}
	return fmt.Errorf("%w\n%s", err, out[max(0, len(out)-2000):])
}

// measure runs each test that matches pattern on its own, and records which bugs it reaches.
func (p *program) measure(ctx context.Context, pattern string, parallelism int) error {
	list, err := p.command(ctx, nil, "-test.list", pattern).Output()
	if err != nil {
		return fmt.Errorf("list the tests: %w", err)
	}
	for name := range strings.FieldsSeq(string(list)) {
		if strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz") {
			p.tests = append(p.tests, test{name: name, reaches: map[int]bool{}})
		}
	}
	errs := make([]error, len(p.tests))
	forEachIndex(len(p.tests), parallelism, func(i int) { errs[i] = p.profile(ctx, &p.tests[i]) })
	slices.SortFunc(p.tests, func(a, b test) int { return cmp.Compare(a.took, b.took) })
	return cmp.Or(ctx.Err(), errors.Join(errs...))
}

// profile runs one test, which must pass, and records its duration and the bugs that it reaches.
func (p *program) profile(ctx context.Context, t *test) error {
	log := p.path + "-" + t.name
	if err := os.WriteFile(log, nil, 0o600); err != nil {
		return err
	}
	start := time.Now()
	if err := p.run(ctx, t.name, p.limit, planted.LogVariable+"="+log); err != nil {
		return fmt.Errorf("%s fails without a bug: %w", t.name, err)
	}
	t.took = time.Since(start)
	ids, err := os.ReadFile(log)
	for text := range strings.FieldsSeq(string(ids)) {
		id, _ := strconv.Atoi(text)
		t.reaches[id] = true
	}
	return err
}

// try runs the tests that reach the bug until one fails, and returns its name, or "" if none does.
// It starts no further test once their usual durations add up to the budget.
func (p *program) try(ctx context.Context, b *bug, budget time.Duration) string {
	for _, t := range p.tests {
		if !t.reaches[b.id] {
			continue
		}
		b.reached++
		if budget <= 0 {
			continue
		}
		b.tried++
		budget -= t.took
		err := p.run(ctx, t.name, t.timeout(p.limit), fmt.Sprint(planted.ActiveVariable, "=", b.id))
		if err != nil && ctx.Err() == nil {
			return t.name
		}
	}
	return ""
}

// forEachIndex calls its callback for every index below n, using the given number of goroutines.
func forEachIndex(n, parallelism int, do func(i int)) {
	var all sync.WaitGroup
	next := make(chan int)
	for range parallelism {
		all.Go(func() {
			for i := range next {
				do(i)
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	all.Wait()
}
