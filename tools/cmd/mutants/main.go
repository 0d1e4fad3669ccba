// Command mutants does mutation testing: it plants bugs in packages, one at a time, and lists those
// that the tests miss. Run it in the root of the module.
//
// Each bug is a small mistake, such as a dropped operand of && or ||, an inverted condition, an
// off-by-one bound, a missing call or field, or an ignored error. All bugs are compiled into the tests at
// once, and an environment variable activates one of them. The source files are never modified, because
// the mutated files are passed to the compiler with -overlay. Only the tests in which a bug would
// have an effect are run, fastest first.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// options are the command's flags.
type options struct {
	pkg         string
	testedBy    string
	since       string
	only        string
	number      int
	seed        uint64
	limit       time.Duration
	budget      time.Duration
	tests       string
	parallelism int
}

func main() {
	var o options
	flag.StringVar(&o.pkg, "pkg", "./fsm",
		"comma-separated package `patterns`; a bug in one may be caught by the tests of any")
	flag.StringVar(&o.testedBy, "tested-by", "",
		"comma-separated `patterns` of further packages whose tests may catch a bug, such as ./simulation/...")
	flag.StringVar(&o.since, "since", "", "plant bugs only in the lines that have changed since this `commit`")
	flag.StringVar(&o.only, "only", "", "plant only the bugs whose description matches this `regexp`")
	flag.IntVar(&o.number, "n", 20, "number of bugs to plant, or 0 for all")
	flag.Uint64Var(&o.seed, "seed", 1, "seed for choosing the bugs")
	flag.DurationVar(&o.limit, "timeout", 2*time.Minute, "timeout per test; a test that hangs has caught the bug")
	flag.DurationVar(&o.budget, "budget", time.Minute, "time to spend on one bug in the tests of one package")
	flag.StringVar(&o.tests, "run", ".", "run only the tests that match, as with go test -run")
	flag.IntVar(&o.parallelism, "at-once", runtime.NumCPU(), "number of tests to run in parallel")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := o.run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		stop()
		os.Exit(1)
	}
}

func (o *options) run(ctx context.Context, stdout io.Writer) error {
	report := log.New(stdout, "", 0)
	bugs, places, err := o.choose(ctx)
	if err != nil {
		return err
	}
	report.Printf("planting %d of %d possible bugs (seed %d)", len(bugs), places, o.seed)
	if len(bugs) == 0 {
		return nil
	}
	if err := o.test(ctx, bugs, report); err != nil {
		return err
	}
	survivors := slices.DeleteFunc(slices.Clone(bugs), func(b *bug) bool { return b.caught })
	for _, b := range survivors {
		report.Printf("SURVIVES %s (tried %d of the %d tests that reach it)", b, b.tried, b.reached)
	}
	report.Printf("%d of %d bugs were caught", len(bugs)-len(survivors), len(bugs))
	return nil
}

// choose returns the bugs to plant, sorted by ID, and the number that they were drawn from.
func (o *options) choose(ctx context.Context) (bugs []*bug, places int, err error) {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return nil, 0, fmt.Errorf("parse -only: %w", err)
	}
	if bugs, err = find(ctx, strings.Split(o.pkg, ",")); err != nil {
		return nil, 0, err
	}
	bugs = slices.DeleteFunc(bugs, func(b *bug) bool { return !only.MatchString(b.String()) })
	if o.since != "" {
		changed, err := changesSince(ctx, o.since)
		if err != nil {
			return nil, 0, err
		}
		bugs = slices.DeleteFunc(bugs, func(b *bug) bool { return !changed.touch(b) })
	}
	places = len(bugs)
	rand.New(rand.NewPCG(o.seed, 0)).Shuffle(places, func(i, j int) { bugs[i], bugs[j] = bugs[j], bugs[i] })
	bugs = bugs[:min(places, cmp.Or(o.number, places))]
	slices.SortFunc(bugs, func(a, b *bug) int { return a.id - b.id })
	return bugs, places, nil
}

// test tries each bug with the tests of its own package, and the survivors with the tests of the
// packages that import it.
func (o *options) test(ctx context.Context, bugs []*bug, report *log.Logger) error {
	dir, err := os.MkdirTemp("", "mutants-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	overlay, err := writeOverlay(dir, bugs)
	if err != nil {
		return err
	}
	patterns := strings.Fields(strings.ReplaceAll(o.pkg+","+o.testedBy, ",", " "))
	tested, err := directories(ctx, "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}", patterns...)
	if err != nil {
		return err
	}
	programs := map[string]*program{}
	for _, own := range []bool{true, false} {
		for _, pkg := range tested {
			imported, err := directories(ctx, "{{.Dir}}", "-deps", "-test", "./"+pkg)
			if err != nil {
				return err
			}
			open := slices.DeleteFunc(slices.Clone(bugs), func(b *bug) bool {
				return b.caught || (b.pkg() == pkg) != own || !slices.Contains(imported, b.pkg())
			})
			if len(open) == 0 {
				continue
			}
			if programs[pkg] == nil {
				path := filepath.Join(dir, fmt.Sprint("tests", len(programs)))
				if programs[pkg], err = o.build(ctx, pkg, overlay, path); err != nil {
					return err
				}
				report.Printf("%s: %d tests pass without a bug", pkg, len(programs[pkg].tests))
			}
			forEachIndex(len(open), o.parallelism, func(i int) {
				if by := programs[pkg].try(ctx, open[i], o.budget); by != "" {
					open[i].caught = true
					report.Printf("caught   %s (%s)", open[i], by)
				}
			})
		}
	}
	return ctx.Err()
}

// build compiles the tests of a package into path, and measures them.
func (o *options) build(ctx context.Context, pkg, overlay, path string) (*program, error) {
	if _, err := output(ctx, "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", path, "./"+pkg); err != nil {
		return nil, err
	}
	p := &program{path: path, pkg: pkg, limit: o.limit}
	return p, p.measure(ctx, o.tests, o.parallelism)
}

// directories runs go list with a format that prints directories, and makes them relative to the
// working directory.
func directories(ctx context.Context, format string, args ...string) ([]string, error) {
	dirs, err := output(ctx, "go", append([]string{"list", "-f", format}, args...)...)
	if err != nil {
		return nil, err
	}
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	for i, dir := range dirs {
		if dirs[i], err = filepath.Rel(here, dir); err != nil {
			return nil, err
		}
	}
	return dirs, nil
}

// output runs a command and returns the lines that it prints, without the empty ones.
func output(ctx context.Context, name string, args ...string) ([]string, error) {
	var stderr strings.Builder
	c := exec.CommandContext(ctx, name, args...)
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", c, err, &stderr)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), nil
}
