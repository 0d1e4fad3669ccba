package logging

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/hashicorp/go-hclog"
)

// HCLog returns a logger for a HashiCorp library. The logger writes to l, and adds name as the
// "component" attribute. Calling its SetLevel method changes the level that the logger reports, but
// does not affect what is written.
func HCLog(l *slog.Logger, name string) hclog.Logger {
	level := hclog.Trace
	for level < hclog.Off && !l.Enabled(context.Background(), slogLevel(level)) {
		level++
	}
	h := hclog.NewInterceptLogger(&hclog.LoggerOptions{
		Name:    name,
		Level:   level,
		Output:  io.Discard,
		Exclude: func(hclog.Level, string, ...any) bool { return true },
	})
	h.RegisterSink(&hclogSink{l})
	return h
}

// hclogSink writes the records of an hclog.InterceptLogger to log.
type hclogSink struct{ log *slog.Logger }

// Accept implements hclog.SinkAdapter. It formats nothing unless the record is printed.
func (s *hclogSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	if level == hclog.Warn && isRoutine(msg, args) {
		level = hclog.Info
	}
	ctx := context.Background()
	if !s.log.Enabled(ctx, slogLevel(level)) {
		return
	}
	var attrs []slog.Attr
	if name != "" {
		attrs = append(attrs, slog.String("component", name))
	}
	for ; len(args) > 1; args = args[2:] {
		value := args[1]
		if f, ok := value.(hclog.Format); ok && len(f) > 0 {
			value = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
		key := fmt.Sprint(args[0])
		switch key {
		case slog.TimeKey, slog.LevelKey, slog.MessageKey, "component": // The record has these keys already.
			key = name + "_" + key
		}
		attrs = append(attrs, slog.Any(key, value))
	}
	if len(args) == 1 {
		attrs = append(attrs, slog.Any(hclog.MissingKey, args[0]))
	}
	s.log.LogAttrs(ctx, slogLevel(level), msg, attrs...)
}

// isRoutine reports whether a warning of hashicorp/raft is part of a normal start. Such warnings
// are logged at the info level.
func isRoutine(msg string, args []any) bool {
	switch msg {
	case "no known peers, aborting election", "appendEntries rejected, sending older logs":
		return true
	case "rejecting pre-vote request since we have a leader",
		"rejecting pre-vote request since our last term is greater",
		"rejecting pre-vote request since our last index is greater",
		"rejecting vote request since we have a leader",
		"rejecting vote request since our last term is greater",
		"rejecting vote request since our last index is greater":
		// When replicas start together, they all become candidates, so rejected votes are expected.
		// A replica that has really lost its leader logs its own warning.
		return true
	case "clearing log suffix", "previous log term mis-match":
		// A leader that stops may leave uncommitted entries behind, which the next leader overwrites.
		return true
	case "heartbeat timeout reached, starting election":
		// An election is worth a warning only if the replica had a leader and lost it.
		i := slices.Index(args, "last-leader-id")
		return i >= 0 && i+1 < len(args) && fmt.Sprint(args[i+1]) == ""
	}
	return false
}

// slogLevel converts an hclog level. Trace maps below every level that New accepts, because
// operators do not need the traces of hashicorp/raft.
func slogLevel(l hclog.Level) slog.Level { return slog.Level(4 * (l - hclog.Info)) }
