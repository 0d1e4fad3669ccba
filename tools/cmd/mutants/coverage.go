package main

import (
	"context"
	"fmt"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/tools/cover"
)

// test is one test of a package, with the code that it runs.
type test struct {
	name   string
	took   time.Duration
	blocks map[string][]cover.ProfileBlock // by the file with its import path
}

// runs reports whether the test runs the changed code. The conditions of a switch are in no block. So a test that runs
// any part of their function counts.
func (t test) runs(b bug) bool {
	for file, blocks := range t.blocks {
		if !strings.HasSuffix(file, "/"+filepath.ToSlash(b.at.Filename)) {
			continue
		}
		within := func(block cover.ProfileBlock) bool {
			return !before(b.at, block.StartLine, block.StartCol) && before(b.at, block.EndLine, block.EndCol+1)
		}
		i := slices.IndexFunc(blocks, within)
		if i >= 0 {
			return blocks[i].Count > 0
		}
		return slices.ContainsFunc(blocks, func(block cover.ProfileBlock) bool {
			return block.Count > 0 && !before(b.in[1], block.StartLine, block.StartCol) &&
				before(b.in[0], block.EndLine, block.EndCol)
		})
	}
	return false
}

// hangs returns after which time the test hangs. That is much longer than it takes without a bug,
// and the limit at most.
func (t test) hangs(limit time.Duration) time.Duration { return min(limit, 10*time.Second+10*t.took) }

func before(at token.Position, line, column int) bool {
	return at.Line < line || at.Line == line && at.Column < column
}

// program is the compiled tests of a package. They run in its directory, because most read files there.
type program struct {
	path, pkg string
	limit     time.Duration // for one test
	tests     []test        // the fastest first
}

// command returns a command that runs the tests that match a pattern, for the limit at most.
func (p program) command(ctx context.Context, limit time.Duration, pattern string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, p.path,
		append([]string{"-test.timeout", limit.String(), "-test.run", pattern}, args...)...)
	c.Dir = p.pkg
	c.Env = append(os.Environ(), "TMPDIR="+filepath.Dir(p.path)) // because a killed test leaves its files behind
	return c
}

// measure runs each test that matches the pattern by itself, and records the code that it runs.
func (p *program) measure(ctx context.Context, pattern string, atOnce int) error {
	list, err := p.command(ctx, p.limit, ".", "-test.list", pattern).Output()
	if err != nil {
		return fmt.Errorf("list the tests: %w", err)
	}
	var tests []test
	for _, name := range strings.Fields(string(list)) {
		if strings.HasPrefix(name, "Test") {
			tests = append(tests, test{name: name})
		}
	}
	errs := make([]error, len(tests))
	each(len(tests), atOnce, func(i int) { errs[i] = p.profile(ctx, &tests[i]) })
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	slices.SortFunc(tests, func(a, b test) int { return int(a.took - b.took) })
	p.tests = tests
	return nil
}

// profile runs a test, which has to pass, and records the code that it runs.
func (p program) profile(ctx context.Context, t *test) error {
	file := p.path + "-" + t.name
	defer os.Remove(file)
	start := time.Now()
	out, err := p.command(ctx, p.limit, "^"+t.name+"$", "-test.coverprofile", file).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s fails without a bug: %w\n%s", t.name, err, out[max(0, len(out)-2000):])
	}
	t.took = time.Since(start)
	profiles, err := cover.ParseProfiles(file)
	if err != nil {
		return err
	}
	t.blocks = map[string][]cover.ProfileBlock{}
	for _, f := range profiles {
		t.blocks[f.FileName] = f.Blocks
	}
	return nil
}

// notices returns the first of the tests that fails twice, so that a busy machine does not look like a bug. It returns
// "" if there is none.
func (p program) notices(ctx context.Context, tests []test, atOnce int) string {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	first := ""
	each(len(tests), atOnce, func(i int) {
		for range 2 {
			if ctx.Err() != nil || p.command(ctx, tests[i].hangs(p.limit), "^"+tests[i].name+"$").Run() == nil {
				return
			}
		}
		mu.Lock()
		defer mu.Unlock()
		if ctx.Err() == nil {
			first = tests[i].name
			stop()
		}
	})
	return first
}

// each calls do with each number below n, in atOnce goroutines.
func each(n, atOnce int, do func(i int)) {
	var all sync.WaitGroup
	next := make(chan int)
	for range atOnce {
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
