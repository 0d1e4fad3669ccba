package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// newHCLog returns a logger for the stores of Raft and for autopilot.
func newHCLog(log *slog.Logger) hclog.Logger { return logging.HCLog(log, "raft") }

// newRaftLogger returns a logger for Raft itself or its transport. It writes names instead of ids, and leaves out
// repeated failures.
func newRaftLogger(log *slog.Logger, own *storage.DataPath, others *peers.Table) hclog.Logger {
	return newRepeatLogger(namingLogger{newHCLog(log), func() []string { return namePairs(own, others) }})
}

// namePairs returns what strings.NewReplacer needs to replace ids by names in log lines. Each known id, in full and as
// errors shorten it, is followed by the replica's name.
func namePairs(own *storage.DataPath, others *peers.Table) []string {
	pairs := appendNames(nil, own.ID, own.Name)
	for _, known := range others.All() {
		pairs = appendNames(pairs, known.ID, known.Name)
	}
	return pairs
}

// appendNames appends the pairs of one replica, as namePairs describes them. It appends nothing if the id has fewer
// than 8 characters or the name is "".
func appendNames(pairs []string, id, name string) []string {
	if len(id) < 8 || name == "" {
		return pairs
	}
	return append(pairs, id, name, id[:8]+"…", name)
}

// namingLogger writes the names of replicas instead of their ids.
type namingLogger struct {
	hclog.Logger
	names func() []string // see namePairs
}

// Warn implements hclog.Logger.
func (n namingLogger) Warn(msg string, args ...any) { n.Logger.Warn(msg, n.rename(args)...) }

// Info implements hclog.Logger.
func (n namingLogger) Info(msg string, args ...any) { n.Logger.Info(msg, n.rename(args)...) }

// Error implements hclog.Logger.
func (n namingLogger) Error(msg string, args ...any) { n.Logger.Error(msg, n.rename(args)...) }

// rename returns a copy of args, keys and values in turn, with names instead of ids in the values.
func (n namingLogger) rename(args []any) []any {
	names := strings.NewReplacer(n.names()...)
	renamed := make([]any, len(args))
	for i, arg := range args {
		renamed[i] = arg
		if f, is := arg.(hclog.Format); is && len(f) > 0 {
			arg = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
		if server, is := arg.(raft.Server); is {
			arg = server.ID
		}
		if text := fmt.Sprint(arg); i%2 == 1 && names.Replace(text) != text {
			renamed[i] = names.Replace(text)
		}
	}
	return renamed
}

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
