package raftlog

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// repeatPeriod is how often a repeatLogger lets each kind of failure through.
const repeatPeriod = 10 * time.Second

// repeatLogger rate-limits repeated failures. hashicorp/raft logs every failed heartbeat, call,
// vote and campaign, up to 20 lines a second for each replica that is down. repeatLogger writes the
// first line of each kind, and then one line per repeatPeriod that includes the number of
// suppressed lines.
type repeatLogger struct {
	hclog.Logger
	repeats logging.Repeats
	now     func() time.Time
}

func newRepeatLogger(l hclog.Logger) *repeatLogger {
	return &repeatLogger{Logger: l, now: time.Now, repeats: logging.Repeats{Every: repeatPeriod}}
}

// previousMissing is the message that the library logs when a follower lacks the entry that
// precedes an AppendEntries request. That is normal: a commit notification may overtake its entry,
// and a returning follower lacks many entries.
const previousMissing = "failed to get previous log"

// Warn implements hclog.Logger.
func (l *repeatLogger) Warn(msg string, args ...any) {
	if msg == previousMissing {
		l.Logger.Debug(msg, args...)
		return
	}
	if args, ok := l.shouldLog(msg, args); ok {
		l.Logger.Warn(msg, args...)
	}
}

// Info implements hclog.Logger.
func (l *repeatLogger) Info(msg string, args ...any) {
	if args, ok := l.shouldLog(msg, args); ok {
		l.Logger.Info(msg, args...)
	}
}

// Error implements hclog.Logger.
func (l *repeatLogger) Error(msg string, args ...any) {
	if args, ok := l.shouldLog(msg, args); ok {
		l.Logger.Error(msg, args...)
	}
}

// shouldLog reports whether to write a log line, and returns the line's arguments.
func (l *repeatLogger) shouldLog(msg string, args []any) ([]any, bool) {
	for _, arg := range args {
		switch err, _ := arg.(error); {
		case storage.IsRejection(err):
			// Drop the line, because the replica already reports the fault of its disk elsewhere.
			return args, false
		case errors.Is(err, raft.ErrLeadershipLost):
			// The transport has withheld a request of a term that is over. That is no fault, but it
			// can go on for long enough to be reported as a repeated error.
			return args, false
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

// campaignMessages are the messages that the library repeats for each failed campaign (runCandidate
// in raft.go).
var campaignMessages = map[string]bool{
	"entering candidate state":                               true,
	"pre-vote campaign failed, waiting for election timeout": true,
	"Election timeout reached, restarting election":          true,
}

// failureKey returns the rate-limiting key for a log line that reports a failure. The key consists
// of the message and the replica concerned. ok is false for any other line.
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
