package simulation

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// record collects the log and the failures of a simulation. It is used both inside and outside the bubble.
type record struct {
	mu       sync.Mutex
	log      strings.Builder
	failures []string
	// If copyTo is not nil, it also receives each line.
	copyTo io.Writer
}

func (r *record) add(at time.Duration, source, line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	line = fmt.Sprintf("%9.4fs %-6s %s\n", at.Seconds(), source, strings.TrimSuffix(line, "\n"))
	r.log.WriteString(line)
	if r.copyTo != nil {
		_, _ = io.WriteString(r.copyTo, line)
	}
}

func (r *record) fail(failure string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, failure)
}

func (r *record) result() Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Result{Failures: slices.Clone(r.failures), Log: r.log.String()}
}

// output receives the log lines of one daemon process.
type output struct {
	replica *Replica
	// muted is set once the process is dead. Its goroutines still log while they stop.
	muted atomic.Bool
}

// Write implements io.Writer.
func (o *output) Write(line []byte) (int, error) {
	if !o.muted.Load() {
		r := o.replica
		r.world.log.add(r.world.Elapsed(), r.Name(), string(line))
		r.mu.Lock()
		defer r.mu.Unlock()
		r.log.Write(line)
	}
	return len(line), nil
}

// logger returns the process's logger.
func (o *output) logger(level slog.Level) *slog.Logger {
	text := slog.NewTextHandler(o, &slog.HandlerOptions{
		Level: level,
		ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey && len(groups) == 0 {
				return slog.Attr{}
			}
			return a
		},
	})
	return slog.New(panicGuard{Handler: text, replica: o.replica})
}

// panicGuard fails the simulation when a daemon logs a panic. HTTP servers recover from the panics of their handlers,
// so nothing else would notice.
type panicGuard struct {
	slog.Handler
	replica *Replica
}

// Enabled implements slog.Handler. It accepts every level, because the cluster port's server logs
// panics at debug level.
func (panicGuard) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (g panicGuard) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(strings.ToLower(r.Message), "http: panic") {
		g.replica.world.Errorf("%s: %s", g.replica.Name(), r.Message)
	}
	if !g.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return g.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (g panicGuard) WithAttrs(attrs []slog.Attr) slog.Handler {
	return panicGuard{Handler: g.Handler.WithAttrs(attrs), replica: g.replica}
}

// WithGroup implements slog.Handler.
func (g panicGuard) WithGroup(name string) slog.Handler {
	return panicGuard{Handler: g.Handler.WithGroup(name), replica: g.replica}
}
