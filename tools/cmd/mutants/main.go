// Command mutants does mutation testing: it plants bugs in packages, one at a time, and lists those
// that the tests miss.
//
// Each bug is a small mistake, such as an inverted condition, an off-by-one bound, a missing call
// or an ignored error. The source files are never modified, because the mutated file is passed to
// the compiler with -overlay. Only the tests that cover the mutated code are run, fastest first.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// options are the command's flags.
type options struct {
	pkg         string
	testedBy    string
	number      int
	seed        uint64
	limit       time.Duration
	tests       string
	parallelism int
}

func main() {
	var o options
	flag.StringVar(&o.pkg, "pkg", "./fsm",
		"comma-separated package `patterns`; a bug in one may be caught by the tests of any")
	flag.StringVar(&o.testedBy, "tested-by", "",
		"comma-separated `patterns` of further packages whose tests may catch a bug, such as ./simulation/...")
	flag.IntVar(&o.number, "n", 20, "number of bugs to plant")
	flag.Uint64Var(&o.seed, "seed", 1, "seed for choosing the bugs")
	flag.DurationVar(&o.limit, "timeout", 2*time.Minute, "timeout per test; a test that hangs has caught the bug")
	flag.StringVar(&o.tests, "run", ".", "run only the tests that match, as with go test -run")
	flag.IntVar(&o.parallelism, "at-once", runtime.NumCPU(), "number of tests to run in parallel")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := o.run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		stop()
		os.Exit(1)
	}
}

// bug is one mutation of a syntax tree.
type bug struct {
	file string
	at   token.Position
	in   [2]token.Position // start and end of the enclosing function
	what string
	do   func() // applies the mutation to tree
	undo func()
	tree *ast.File
	set  *token.FileSet
}

func (o *options) run(ctx context.Context) error {
	pkgs, err := list(ctx, strings.Split(o.pkg, ","))
	if err != nil {
		return err
	}
	var bugs []bug
	for _, pkg := range pkgs {
		found, err := find(pkg)
		if err != nil {
			return err
		}
		bugs = append(bugs, found...)
	}
	r := rand.New(rand.NewPCG(o.seed, 0))
	r.Shuffle(len(bugs), func(i, j int) { bugs[i], bugs[j] = bugs[j], bugs[i] })
	dir, err := os.MkdirTemp("", "mutants-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	programs, err := o.programs(ctx, dir, pkgs)
	if err != nil {
		return err
	}
	caught, survived := 0, 0
	for _, b := range bugs {
		if caught+survived == o.number || ctx.Err() != nil {
			break
		}
		if err := b.write(ctx, dir); err != nil {
			continue // the mutant does not compile, usually because of an unused variable
		}
		if by, running := o.tryBug(ctx, b, dir, programs); by != "" {
			caught++
			fmt.Printf("caught   %s: %s (%s)\n", b.at, b.what, by)
		} else if ctx.Err() == nil {
			survived++
			fmt.Printf("SURVIVES %s: %s (%d tests run it)\n", b.at, b.what, running)
		}
	}
	fmt.Printf("%d of %d bugs were caught (seed %d, %d places)\n", caught, caught+survived, o.seed, len(bugs))
	return ctx.Err()
}

// list resolves package patterns to directories relative to the working directory.
func list(ctx context.Context, patterns []string) ([]string, error) {
	out, err := exec.CommandContext(ctx, "go", append([]string{"list", "-f", "{{.Dir}}"}, patterns...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages %s: %w", patterns, err)
	}
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	dirs := strings.Fields(string(out))
	for i, dir := range dirs {
		if dirs[i], err = filepath.Rel(here, dir); err != nil {
			return nil, err
		}
	}
	return dirs, nil
}

// programs builds the test binaries of pkgs and of the -tested-by packages, and records every
// test's coverage of pkgs.
func (o *options) programs(ctx context.Context, dir string, pkgs []string) ([]*program, error) {
	tested := pkgs
	if o.testedBy != "" {
		others, err := list(ctx, strings.Split(o.testedBy, ","))
		if err != nil {
			return nil, err
		}
		tested = slices.Concat(pkgs, others)
	}
	var programs []*program
	for i, pkg := range tested {
		p := &program{path: filepath.Join(dir, fmt.Sprint("tests", i)), pkg: pkg, limit: o.limit}
		out, err := exec.CommandContext(ctx, "go", "test", "-c", "-coverpkg", "./"+strings.Join(pkgs, ",./"),
			"-o", p.path, "./"+pkg).CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("build the tests of %s: %w\n%s", pkg, err, out)
		}
		if _, err := os.Stat(p.path); err != nil {
			continue // the package has no tests
		}
		if err := p.measure(ctx, o.tests, o.parallelism); err != nil {
			return nil, err
		}
		fmt.Printf("%s: %d tests pass without a bug\n", pkg, len(p.tests))
		programs = append(programs, p)
	}
	return programs, nil
}

// tryBug runs the tests that cover a bug, starting with the tests of the bug's own package. It
// returns the name of the first test that fails, or "" if none does. It also returns the number of
// tests that it considered.
func (o *options) tryBug(ctx context.Context, b bug, dir string, programs []*program) (by string, running int) {
	own := func(p *program) int {
		if p.pkg == filepath.Dir(b.at.Filename) {
			return 0
		}
		return 1
	}
	programs = slices.SortedStableFunc(slices.Values(programs), func(a, b *program) int { return own(a) - own(b) })
	for _, p := range programs {
		tests := slices.DeleteFunc(slices.Clone(p.tests), func(t test) bool { return !t.covers(b) })
		running += len(tests)
		if len(tests) == 0 {
			continue
		}
		out, err := exec.CommandContext(ctx, "go", "test", "-c", "-overlay", filepath.Join(dir, overlay),
			"-o", p.path, "./"+p.pkg).CombinedOutput()
		if err != nil {
			return "the compiler: " + string(out), running
		}
		if by = p.firstFailure(ctx, tests, o.parallelism); by != "" {
			return by, running
		}
	}
	return "", running
}

// overlay is the name of the file that is passed to the compiler's -overlay flag.
const overlay = "overlay.json"

// write saves the mutated source and its overlay in dir. It returns an error if the mutant does not
// compile.
func (b bug) write(ctx context.Context, dir string) error {
	b.do()
	var source bytes.Buffer
	err := format.Node(&source, b.set, b.tree)
	b.undo()
	if err != nil {
		return err
	}
	changed, overlay := filepath.Join(dir, "changed.go"), filepath.Join(dir, overlay)
	list, err := json.Marshal(map[string]map[string]string{"Replace": {b.file: changed}})
	if err != nil {
		return err
	}
	err = errors.Join(os.WriteFile(changed, source.Bytes(), 0o600), os.WriteFile(overlay, list, 0o600))
	if err != nil {
		return err
	}
	return exec.CommandContext(ctx, "go", "build", "-overlay", overlay, "-o", os.DevNull,
		"./"+filepath.Dir(b.at.Filename)).Run()
}

// find returns all possible mutations of a package.
func find(pkg string) ([]bug, error) {
	files, err := filepath.Glob(filepath.Join(pkg, "*.go"))
	if err != nil {
		return nil, err
	}
	var bugs []bug
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		whole, err := filepath.Abs(file)
		if err != nil {
			return nil, err
		}
		set := token.NewFileSet()
		tree, err := parser.ParseFile(set, file, nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		var in [2]token.Position
		ast.Inspect(tree, func(n ast.Node) bool {
			if f, is := n.(*ast.FuncDecl); is {
				in = [2]token.Position{set.Position(f.Pos()), set.Position(f.End())}
			}
			for _, b := range plant(n) {
				b.file = whole
				b.tree = tree
				b.set = set
				b.at = set.Position(n.Pos())
				b.in = in
				bugs = append(bugs, b)
			}
			return true
		})
	}
	if len(bugs) == 0 {
		return nil, fmt.Errorf("no Go code in %s", pkg)
	}
	return bugs, nil
}
