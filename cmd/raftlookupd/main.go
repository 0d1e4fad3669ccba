// Command raftlookupd is a drop-in replacement for nsqlookupd, NSQ's discovery service, that keeps
// its registry in a replicated log. Its flags are in -help and in docs/.
//
// main reads the configuration, makes the logger, and runs cmd/raftlookupd/daemon until a signal.
// So tests start the same daemon without a process.
//   - Errors are one line on stderr, whatever the log's level is.
//   - A logging.Buffer writes stderr. main waits up to a second for its last lines, and only main ends the process. What a crash of Go's
//     runtime prints does not go through the Buffer.
//   - SIGPIPE is ignored, because a replica must survive the reader of its log.
//   - The second SIGINT or SIGTERM ends the process at once, because a stop may wait 23 s for a disk or a network. A program that forwards
//     signals must send each once.
//   - `healthcheck` is a command, because an image of scratch has no other program that could ask. It reads only -http-address, so that a
//     typing error elsewhere in the file does not make a running replica unhealthy.
//   - `config` prints settings that are not given as comments. So its output means the same on a machine with other defaults.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/daemon"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// Exit codes. -settings-exit-code replaces the second one, and the first for wrong files.
const (
	exitFailed = 1 // at run time
	exitUsage  = 2
)

// logBufferBytes is how much of the log waits for whatever reads it.
const logBufferBytes = 1 << 20

// flushTimeout is how long the end of the process waits for the last lines to be written.
const flushTimeout = 1 * time.Second

func main() {
	// Without this the kernel ends the process when the reader of its log is gone.
	signal.Ignore(syscall.SIGPIPE)
	stderr := logging.NewBuffer(os.Stderr, logBufferBytes)
	code := run(os.Args[1:], stderr)
	_ = stderr.Close(flushTimeout) // there is nowhere to tell that it failed
	os.Exit(code)
}

// run carries out the command line and returns the exit code.
func run(args []string, stderr *logging.Buffer) int {
	if len(args) > 0 {
		if err, known := subcommand(args[0], args[1:], stderr); known {
			return exitCode(stderr, err)
		}
	}
	cfg, err := config.Parse(args, os.Environ(), os.Stdout)
	if errors.Is(err, flag.ErrHelp) || errors.Is(err, config.ErrVersion) {
		return 0
	}
	if err != nil {
		return config.ExitCode(args, os.Environ(), exitCode(stderr, usageError{err}))
	}
	log, err := logging.New(stderr, cfg.Log.Level, cfg.Log.Format, cfg.Log.Prefix)
	if err != nil {
		return config.ExitCode(args, os.Environ(), exitCode(stderr, usageError{err}))
	}
	for _, warning := range cfg.Log.Warnings {
		log.Warn(warning)
	}
	limitHeap(log)
	keepBallast(newBallast())
	ctx, stop := untilSignal()
	defer stop()
	d := daemon.New(cfg, log)
	d.WatchConfig(args, os.Environ())
	defer onHangup(d.Reload)()
	err = d.Run(ctx)
	code := exitCode(stderr, err)
	if errors.As(err, new(daemon.FileError)) {
		return config.ExitCode(args, os.Environ(), code)
	}
	return code
}

// subcommand runs the command that the first argument names. known is false if it names none.
func subcommand(is string, args []string, stderr io.Writer) (err error, known bool) {
	switch is {
	case "config":
		return showConfig(args, os.Environ(), os.Stdout, stderr), true
	case "healthcheck":
		return healthcheck(args, os.Environ(), os.Stdout), true
	case "recover":
		return recoverCluster(args, os.Stdout, stderr), true
	default:
		return nil, false
	}
}

// usage is an error of how the program was called.
type usageError struct{ error }

// exitCode returns the exit code for an error, and prints on one line what is wrong, and what to do if that is known.
func exitCode(stderr io.Writer, err error) int {
	if err == nil {
		return 0
	}
	_, _ = fmt.Fprintln(stderr, "raftlookupd: "+strings.ReplaceAll(err.Error(), "\n", "; "))
	if errors.As(err, new(usageError)) {
		return exitUsage
	}
	return exitFailed
}
