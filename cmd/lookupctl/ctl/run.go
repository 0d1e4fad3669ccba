package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// Exit codes.
const (
	exitDone    = 0
	exitFailed  = 1
	exitUsage   = 2
	exitDiffers = 3
)

// Run runs the command line in args, which has no program name, and returns the exit code: 0 for
// success, 1 for a failure, 2 for wrong usage, 3 for differences that apply --dry-run has found.
// env has the form of os.Environ. An error is one line on stderr. Run returns when the command is
// done, or soon after ctx ends.
func Run(ctx context.Context, args, env []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return newProgram(env, stdin, stdout, stderr).run(ctx, args)
}

// New returns the root command with all subcommands, from which the reference is written.
func New() *cobra.Command {
	return newProgram(nil, strings.NewReader(""), io.Discard, io.Discard).root()
}

// program is one run of lookupctl.
type program struct {
	env            []string
	stdin          io.Reader
	stdout, stderr io.Writer
	color          bool // stdout is a terminal with colors

	flags  flags
	client *client // nil before the action starts, and for offline commands
	shown  access  // that of client
	began  bool    // the action has started, so an error is no wrong usage

	unknown error // set when --help was given for an unknown command

	settings
}

// settings are the values that tests change.
type settings struct {
	clock         func() time.Time
	limit         int64 // longest answer, in bytes
	progressEvery time.Duration
	pollEvery     time.Duration
	leastInterval time.Duration // of watch
	// time after which join accepts a refusal; the name of a dead replica is free only after some seconds
	refusedFor time.Duration
}

// flags are the flags of every command.
type flags struct {
	access      accessFlags
	addrs       []string
	typedAddr   string // --addr as it was given, "" if it was not
	output      string
	timeout     time.Duration
	longTimeout time.Duration // timeout of join, leave and snapshot restore
}

// maxAnswer is more than the answer of /nodes for a million registrations, in bytes.
const maxAnswer = 256 << 20

func newProgram(env []string, stdin io.Reader, stdout, stderr io.Writer) *program {
	p := &program{
		env:    env,
		stdin:  stdin,
		stdout: stdout,
		stderr: stderr,
		settings: settings{
			clock:         time.Now,
			limit:         maxAnswer,
			progressEvery: time.Second,
			pollEvery:     300 * time.Millisecond,
			leastInterval: 100 * time.Millisecond,
			refusedFor:    5 * time.Second,
		},
	}
	p.color = wantsColor(isTerminal(stdout), p.getenv)
	return p
}

func wantsColor(terminal bool, getenv func(string) string) bool {
	return terminal && getenv("NO_COLOR") == "" && getenv("TERM") != "dumb"
}

func (p *program) getenv(key string) string {
	for _, e := range slices.Backward(p.env) {
		if value, ok := strings.CutPrefix(e, key+"="); ok {
			return value
		}
	}
	return ""
}

func (p *program) run(ctx context.Context, args []string) int {
	root := p.root()
	root.SetArgs(append([]string{}, args...)) // cobra takes nil for the process's own
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		err = p.unknown
	}
	if p.client != nil {
		p.client.close()
	}
	var usage usageError
	switch {
	case err == nil:
		return exitDone
	case !p.began || errors.As(err, &usage):
		p.fail(fmt.Sprintf("%v; see '%s --help'", err, cmd.CommandPath()))
		return exitUsage
	case ctx.Err() != nil:
		p.fail(p.interruption())
	default:
		p.fail(err.Error())
	}
	if errors.As(err, new(differsError)) {
		return exitDiffers
	}
	return exitFailed
}

// fail prints the line that says what went wrong. An error of stderr is ignored, because only the exit code is
// left to report it.
func (p *program) fail(text string) {
	_, _ = fmt.Fprintln(p.stderr, "lookupctl: "+sanitize(text))
}

func (p *program) interruption() string {
	if p.client != nil && p.client.posted.Load() {
		return "interrupted; " + mayStillBeMade("")
	}
	return "interrupted"
}

// note prints progress on stderr.
func (p *program) note(format string, args ...any) {
	_, _ = fmt.Fprintln(p.stderr, sanitize(fmt.Sprintf(format, args...)))
}

// usageError is wrong usage that only the action of a command can find.
type usageError struct{ text string }

func (e usageError) Error() string { return e.text }

func usagef(format string, args ...any) error { return usageError{fmt.Sprintf(format, args...)} }

// differsError means that apply --dry-run has found something to do.
type differsError struct{ text string }

func (e differsError) Error() string { return e.text }
