package raftlog

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// repeatPeriod is the time in which a repeatLogger writes one line for each kind of failure.
const repeatPeriod = 10 * time.Second

// repeatLogger leaves out repeated failures. hashicorp/raft logs each heartbeat, call and vote that fails, up to 20 a
// second for each replica that is down, and each failed campaign. repeatLogger writes the first line of a kind, and
// then one in each repeatPeriod, with the number of those left out.
type repeatLogger struct {
	hclog.Logger
	repeats logging.Repeats
	now     func() time.Time
}

func newRepeatLogger(l hclog.Logger) *repeatLogger {
	return &repeatLogger{Logger: l, now: time.Now, repeats: logging.Repeats{Every: repeatPeriod}}
}

// previousMissing is what the library logs on a follower that lacks the entry before those it receives. That is normal:
// the notification of a commit may overtake the entry, and a follower that comes back lacks many.
const previousMissing = "failed to get previous log"

// Warn implements hclog.Logger.
func (l *repeatLogger) Warn(msg string, args ...any) {
	if msg == previousMissing {
		l.Logger.Debug(msg, args...)
		return
	}
	if args, ok := l.pass(msg, args); ok {
		l.Logger.Warn(msg, args...)
	}
}

// Info implements hclog.Logger.
func (l *repeatLogger) Info(msg string, args ...any) {
	if args, ok := l.pass(msg, args); ok {
		l.Logger.Info(msg, args...)
	}
}

// Error implements hclog.Logger.
func (l *repeatLogger) Error(msg string, args ...any) {
	if args, ok := l.pass(msg, args); ok {
		l.Logger.Error(msg, args...)
	}
}

// pass reports whether to write a line, and returns the arguments for it.
func (l *repeatLogger) pass(msg string, args []any) ([]any, bool) {
	for _, arg := range args {
		if err, is := arg.(error); is && errors.Is(err, storage.ErrDiskFull) {
			return args, false // fullDiskWatch logs that the disk is full
		}
	}
	key, isFailure := failureKey(msg, args)
	if !isFailure {
		return args, true
	}
	skipped, ok := l.repeats.Pass(l.now(), key)
	if skipped > 0 {
		args = append(append([]any(nil), args...), "left_out", skipped)
	}
	return args, ok
}

// campaignMessages are the library's messages about a campaign that may fail (raft.go, runCandidate).
var campaignMessages = map[string]bool{
	"entering candidate state":                               true,
	"pre-vote campaign failed, waiting for election timeout": true,
	"Election timeout reached, restarting election":          true,
}

// failureKey returns the kind of a failure: its message, and the replica that it concerns. ok is false for all other
// lines.
func failureKey(msg string, args []any) (key string, ok bool) {
	if campaignMessages[msg] {
		return msg, true
	}
	if !strings.HasPrefix(msg, "failed to ") {
		return "", false
	}
	for i := 0; i+1 < len(args); i += 2 {
		switch args[i] {
		case "peer", "target", "server-id":
			return msg + fmt.Sprint(args[i+1]), true
		}
	}
	return "", false
}
