package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

const (
	exitDone = 0
	// exitFailed means that a measurement could not be made. A slow result is not a failure.
	exitFailed = 1
	exitUsage  = 2
)

// subject is a named measurement. Each subject adds rows to the table, and the -rows flag selects
// which subjects run.
type subject struct {
	name string
	run  func(*bench, context.Context) error
}

func subjects() []subject {
	return []subject{
		{"headline", (*bench).headline},
		{"burst", (*bench).burst},
		{"register", (*bench).register},
		{"startup", (*bench).startup},
		{"lookup", (*bench).lookup},
		{"ephemeral", (*bench).ephemeral},
		{"idle", (*bench).idle},
		{"listings", (*bench).listings},
		{"restart", (*bench).restart},
		{"failover", (*bench).failover},
		{"scaling", (*bench).scaling},
	}
}

// options holds the command-line flags.
type options struct {
	sizes    sizes
	quick    bool
	rows     *regexp.Regexp
	out      string
	json     string
	from     string
	plots    string
	dir      string
	profiles string
}

// bench is one run of the selected subjects.
type bench struct {
	options
	// dir is the temporary directory for programs, data and logs.
	dir       string
	programs  programs
	fileLimit int
	table     table
	progress  io.Writer
}

// Main runs the benchmark with the given arguments and returns the exit code. It writes the table
// to stdout and progress messages to stderr.
func Main(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 2 && args[0] == consumersCommand {
		return exitCode(runConsumers(ctx, args[1], args[2:], stdout), stderr)
	}
	o, err := parse(args, stderr)
	if err != nil {
		return exitUsage
	}
	if o.from != "" {
		b := &bench{options: o}
		b.table, err = readFigures(o.from)
		if err == nil {
			err = b.publish(stdout)
		}
		return exitCode(err, stderr)
	}
	dir, err := os.MkdirTemp(o.dir, "raftlookupd-bench-")
	if err != nil {
		return exitCode(err, stderr)
	}
	defer os.RemoveAll(dir)
	b := &bench{options: o, dir: dir, progress: stderr}
	return exitCode(b.run(ctx, stdout), stderr)
}

func exitCode(err error, stderr io.Writer) int {
	if err == nil {
		return exitDone
	}
	fmt.Fprintln(stderr, "bench:", err)
	return exitFailed
}

func parse(args []string, stderr io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.BoolVar(&o.quick, "quick", false, "smoke test with small sizes; the figures are meaningless")
	rows := flags.String("rows", "", "run only the subjects that match this regular expression")
	runs := flags.Int("runs", 0, "number of runs per subject (default 3, or 1 with -quick)")
	flags.StringVar(&o.out, "out", "", "also write the table to this file")
	flags.StringVar(&o.json, "json", "", "also write the figures to this file, as JSON")
	flags.StringVar(&o.from, "from", "", "read the figures from this file, written by -json, instead of measuring")
	flags.StringVar(&o.plots, "plots", "", "write SVG plots to this directory")
	flags.StringVar(&o.dir, "dir", "", "parent of the temporary directory for programs, data and logs")
	flags.StringVar(&o.profiles, "profiles", "", "write CPU profiles of the servers to this directory")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	o.sizes = full()
	if o.quick {
		o.sizes = quick()
	}
	if *runs > 0 {
		o.sizes.runs = *runs
	}
	var err error
	if o.rows, err = regexp.Compile(*rows); err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("unexpected arguments: %q", flags.Args())
	}
	if err != nil {
		fmt.Fprintln(stderr, "bench:", err)
	}
	return o, err
}

func (b *bench) run(ctx context.Context, stdout io.Writer) (err error) {
	if b.fileLimit, err = raiseFileLimit(); err != nil {
		return err
	}
	b.logf("building the programs")
	if b.programs, err = build(ctx, b.dir); err != nil {
		return err
	}
	b.table.preface = b.machine()
	var failed []error
	if !slices.ContainsFunc(subjects(), func(s subject) bool { return b.rows.MatchString(s.name) }) {
		failed = append(failed, errors.New("-rows matches no subject"))
	}
	for _, s := range subjects() {
		if !b.rows.MatchString(s.name) {
			continue
		}
		start := time.Now()
		err := s.run(b, ctx)
		// Cancellation kills the subject's servers. Any error that the subject returned after that
		// is a side effect, so ignore it.
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", s.name, err))
			b.logf("%s failed: %v", s.name, err)
		}
		b.logf("%s took %v", s.name, time.Since(start).Round(100*time.Millisecond))
	}
	return errors.Join(append(failed, ctx.Err(), b.publish(stdout))...)
}

// publish writes the table to stdout and to the files named by -out, -json and -plots.
func (b *bench) publish(stdout io.Writer) error {
	failed := []error{b.table.write(stdout)}
	if b.out != "" {
		failed = append(failed, writeFile(b.out, b.table.write))
	}
	if b.json != "" {
		failed = append(failed, writeFile(b.json, b.table.writeJSON))
	}
	if b.plots != "" {
		for name, draw := range plots() {
			if picture := draw(b.table.rows); picture != "" {
				failed = append(failed, os.WriteFile(filepath.Join(b.plots, name), []byte(picture), 0o644))
			}
		}
	}
	return errors.Join(failed...)
}

func writeFile(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("write the figures: %w", err)
	}
	return errors.Join(write(f), f.Close())
}

func (b *bench) logf(format string, args ...any) {
	fmt.Fprintf(b.progress, "bench: "+format+"\n", args...)
}

// add appends a row to the table and reports it as progress.
func (b *bench) add(r row) {
	b.table.rows = append(b.table.rows, r)
	cells := r.cells()
	b.logf("%s | %s | %s | %s", cells[0], cells[1], cells[2], cells[3])
}

// connections returns the requested number of connections, or fewer if the open-file limit does not
// allow that many. Some file descriptors are kept in reserve.
func (b *bench) connections(want int) int {
	const reserved = 500
	return min(want, b.fileLimit-reserved)
}
