// Command torture runs a cluster of real replicas under traffic, injects faults, and reports violated invariants.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/fault"
	"github.com/raftlookupd/raftlookupd/e2e/internal/torture/plot"
	"github.com/raftlookupd/raftlookupd/testkit/check"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}

// options are the command's flags.
type options struct {
	seed        int64
	minutes     float64
	replicas    int
	faults      string
	scenario    string
	longest     time.Duration
	calm        time.Duration
	keep        string
	check       string
	plot        string
	draw, to    string
	program     string
	older       bool
	race        bool
	recommended bool
	// secure is nil if the flag was not given.
	secure *bool
}

func (o *options) flags() *flag.FlagSet {
	f := flag.NewFlagSet("torture", flag.ContinueOnError)
	f.Int64Var(&o.seed, "seed", 0, "random seed; 0 picks one and prints it")
	f.Float64Var(&o.minutes, "minutes", 5, "how long to inject faults")
	f.IntVar(&o.replicas, "replicas", 3, "size of the cluster")
	f.StringVar(&o.faults, "faults", "",
		"comma-separated kinds of fault (default all):\n"+strings.Join(fault.Kinds(), "\n"))
	f.StringVar(&o.scenario, "scenario", "",
		"run a fixed scenario instead of random faults, or \"all\" to run each on its own cluster:\n"+scenarios())
	f.DurationVar(&o.longest, "longest", 20*time.Second, "maximum duration of a fault")
	f.DurationVar(&o.calm, "calm", 3*time.Second, "time between two groups of faults")
	f.StringVar(&o.keep, "keep", "",
		"keep the result in this new or empty directory; by default only a failed run is kept")
	f.StringVar(&o.check, "check", "", "check the result in this directory instead of running")
	f.StringVar(&o.plot, "plot", "", "with -check: plot the replicas' resource use to this SVG file")
	f.StringVar(&o.draw, "draw", "", "with -check: write an HTML page with the operations on this topic")
	f.StringVar(&o.to, "to", "topic.html", "output file of -draw")
	f.StringVar(&o.program, "program", "", "raftlookupd to test instead of building one")
	f.BoolVar(&o.older, "older", false,
		"run the last release on a minority of the replicas; not with -secure or -scenario")
	f.BoolVar(&o.race, "race", false, "build raftlookupd with the race detector")
	f.BoolVar(&o.recommended, "recommended", false,
		"run the recommended deployment, with every real nsqd at all replicas")
	f.BoolFunc("secure",
		"require TLS and tokens, and enable f17 (default for every third seed, except with -scenario or -program)",
		func(value string) error {
			secure, err := strconv.ParseBool(value)
			o.secure = &secure
			return err
		})
	return f
}

// secured reports whether the replicas require TLS and tokens.
func (o *options) secured() bool {
	if o.secure != nil {
		return *o.secure
	}
	return o.seed%3 == 0 && o.scenario == "" && o.program == "" && !o.older
}

// named reports whether the replicas address each other by DNS name rather than by IP address. Half
// of all seeds select DNS names. Scenarios and runs with the last release always use IP addresses.
func (o *options) named() bool { return o.seed%4 < 2 && o.scenario == "" && !o.older }

func run(ctx context.Context, args []string) int {
	var o options
	if err := o.flags().Parse(args); err != nil {
		return 2
	}
	switch {
	case o.draw != "":
		return draw(o.check, o.draw, o.to)
	case o.plot != "":
		return drawUsages(o.check, o.plot)
	case o.check != "":
		return checkAll(o.check)
	}
	if o.seed == 0 {
		o.seed = time.Now().UnixNano() % 1_000_000
	}
	fmt.Println("seed", o.seed)
	dir, err := o.prepare()
	if err != nil {
		fmt.Fprintln(os.Stderr, "torture:", err)
		return 1
	}
	code := o.runAll(ctx, dir)
	if code == 0 && o.keep == "" {
		os.RemoveAll(dir)
	}
	// The run needs root, but the user who reads the results may not be root.
	_ = exec.Command("chmod", "-R", "a+rX", dir).Run()
	// Remove succeeds only if the directory is empty, which means that the run never started.
	os.Remove(dir)
	return code
}

// prepare creates the result directory.
func (o *options) prepare() (dir string, err error) {
	if there, _ := os.ReadDir(o.keep); len(there) > 0 {
		// Reusing the directory would mix the records of two runs.
		return "", fmt.Errorf("-keep: %s is not empty", o.keep)
	}
	if err := netlab.Check(); err != nil {
		return "", err
	}
	if dir = o.keep; dir == "" {
		if dir, err = os.MkdirTemp("", "torture-"); err != nil {
			return "", err
		}
	}
	return filepath.Abs(dir)
}

// runAll performs a single torture run, or one for each scenario. It prints the violations and
// returns the exit code.
func (o *options) runAll(ctx context.Context, dir string) int {
	kinds := strings.FieldsFunc(o.faults, func(r rune) bool { return r == ',' })
	if len(kinds) == 0 {
		for _, k := range fault.Kinds() {
			name, _, _ := strings.Cut(k, " ")
			if name != fault.Names || o.named() {
				kinds = append(kinds, name)
			}
		}
	}
	err := fault.Check(kinds)
	if !o.secured() && slices.Equal(kinds, []string{fault.Secrets}) {
		err = errors.Join(err, errors.New("f17 needs -secure"))
	}
	if o.older && (o.secured() || o.scenario != "") {
		err = errors.Join(err, errors.New("-older cannot be combined with -secure or -scenario"))
	}
	if o.scenario != "all" {
		err = errors.Join(err, torture.CheckScenario(o.scenario))
	}
	var programs fleet.Programs
	var older string
	if err == nil {
		programs, err = o.build(dir)
	}
	if err == nil && o.older {
		older, err = fault.BuildLastRelease()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "torture:", err)
		return 1
	}
	c := torture.Config{
		Seed:        o.seed,
		Length:      time.Duration(o.minutes * float64(time.Minute)),
		Replicas:    o.replicas,
		Faults:      kinds,
		Secure:      o.secured(),
		Recommended: o.recommended,
		Older:       older,
		Scenario:    o.scenario,
		Longest:     o.longest,
		Calm:        o.calm,
		Dir:         dir,
		Programs:    programs,
		Log:         slog.New(slog.NewTextHandler(os.Stdout, nil)),
	}
	if o.scenario != "all" {
		return runOnce(ctx, c)
	}
	code := 0
	for _, s := range torture.Scenarios() {
		fmt.Println("scenario", s[0])
		c.Scenario = s[0]
		c.Dir = filepath.Join(dir, s[0])
		code = max(code, runOnce(ctx, c))
	}
	return code
}

// runOnce performs one run and checks its result.
func runOnce(ctx context.Context, c torture.Config) int {
	err := torture.Run(ctx, c)
	if err != nil {
		fmt.Fprintln(os.Stderr, "torture:", err)
	}
	code := checkResult(c.Dir)
	if code != 0 || err != nil {
		showLogs(c.Dir)
	}
	if code != 0 || err == nil {
		return code
	}
	fmt.Println("the run did not finish; its partial result is in", c.Dir)
	return 1
}

func scenarios() string {
	var all []string
	for _, s := range torture.Scenarios() {
		all = append(all, s[0]+": "+s[1])
	}
	return strings.Join(all, "\n")
}

func (o *options) build(dir string) (fleet.Programs, error) {
	if o.scenario == "upgrade" || o.scenario == "all" {
		// Build the release now, so that the run finds it in the cache.
		if _, err := fault.BuildLastRelease(); err != nil {
			return fleet.Programs{}, fmt.Errorf("build the last release for the scenario upgrade: %w", err)
		}
	}
	var flags []string
	if o.race {
		flags = []string{"-race"}
	}
	if o.scenario == "" && o.seed%2 == 0 {
		flags = append(flags, "-tags", "shortlog")
	}
	bin := filepath.Join(dir, "bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return fleet.Programs{}, err
	}
	programs, err := fleet.Build(bin, "..", flags...)
	if err == nil && o.program != "" {
		programs.Raftlookupd, err = filepath.Abs(o.program)
	}
	return programs, err
}

// draw writes an HTML page with one topic's operations, and returns the exit code.
func draw(dir, topic, to string) int {
	result, err := history.Load(dir)
	if err == nil {
		err = check.DrawTopic(result, topic, to)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "torture: draw topic", topic+":", err)
		return 1
	}
	return 0
}

// drawUsages plots the replicas' resource use, and returns the exit code.
func drawUsages(dir, to string) int {
	result, err := history.Load(dir)
	var f *os.File
	if err == nil {
		f, err = os.Create(to)
	}
	if err == nil {
		err = errors.Join(plot.Write(f, result.Usages), f.Close())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "torture: plot resource use:", err)
		return 1
	}
	return 0
}

// checkAll checks the result in dir, or the results of all scenarios in it.
func checkAll(dir string) int {
	scenarios, _ := filepath.Glob(filepath.Join(dir, "*", history.Operations))
	if len(scenarios) == 0 {
		return checkResult(dir)
	}
	code := 0
	for _, file := range scenarios {
		result := filepath.Dir(file)
		fmt.Println("scenario", filepath.Base(result))
		code = max(code, checkResult(result))
	}
	return code
}

// checkResult prints the violations in a result and returns the exit code.
func checkResult(dir string) int {
	result, err := history.Load(dir)
	if err != nil {
		fmt.Fprintln(os.Stderr, "torture: read the result:", err)
		return 1
	}
	installed := 0
	for _, l := range result.Logs {
		installed += l.Installed
	}
	fmt.Printf(
		"%d operations, %d events, %d nsqd commands, %d faults, %d snapshots installed\n",
		len(result.Operations), len(result.Events), len(result.Commands), len(result.Faults), installed)
	violations := check.All(result)
	for _, v := range violations {
		fmt.Println("VIOLATION", v)
	}
	if len(violations) > 0 {
		fmt.Printf("%d violations; the result is in %s\n", len(violations), dir)
		return 1
	}
	fmt.Println("all invariants held")
	return 0
}
