package logging

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
)

// LevelFatal is the level of the last record before the process exits with an error.
const LevelFatal = slog.Level(12)

// New returns a logger that writes to w. The level must be debug, info, warn, error or fatal, and
// is case-insensitive. The format must be text or json. In the text format, each line starts with
// the prefix.
//
// If w is a *Buffer, logging never blocks, and the Buffer reports dropped lines in the logger's
// format.
func New(w io.Writer, level, format, prefix string) (*slog.Logger, error) {
	min, err := parseLevel(level)
	if err != nil {
		return nil, err
	}
	switch format {
	case "text":
		return slog.New(newTextHandler(w, min, prefix)), nil
	case "json":
		return slog.New(newJSONHandler(w, min)), nil
	default:
		return nil, fmt.Errorf("unknown log format %q (text or json)", format)
	}
}

func newTextHandler(w io.Writer, min slog.Level, prefix string) slog.Handler {
	h := &textHandler{out: &lineWriter{w: w}, level: min, prefix: prefix}
	if b, ok := w.(*Buffer); ok {
		h.out = b
		b.setDropLine(func(d drops) []byte { return h.line(d.record()) })
	}
	return h
}

func newJSONHandler(w io.Writer, min slog.Level) slog.Handler {
	options := &slog.HandlerOptions{Level: min, ReplaceAttr: jsonAttr}
	if b, ok := w.(*Buffer); ok {
		w = jsonLines{b}
		b.setDropLine(func(d drops) []byte {
			var line bytes.Buffer
			// Writing to a bytes.Buffer cannot fail.
			_ = slog.NewJSONHandler(&line, options).Handle(context.Background(), d.record())
			return line.Bytes()
		})
	}
	return slog.NewJSONHandler(w, options)
}

func parseLevel(s string) (slog.Level, error) {
	if strings.EqualFold(s, "fatal") {
		return LevelFatal, nil
	}
	var l slog.Level
	if err := l.UnmarshalText([]byte(s)); err != nil {
		return 0, fmt.Errorf("unknown log level %q (debug, info, warn, error or fatal)", s)
	}
	return l, nil
}

// levelName returns the name of a level in nsqlookupd's log (nsqio/nsq, internal/lg).
func levelName(l slog.Level) string {
	switch {
	case l < slog.LevelInfo:
		return "DEBUG"
	case l < slog.LevelWarn:
		return "INFO"
	case l < slog.LevelError:
		return "WARNING"
	case l < LevelFatal:
		return "ERROR"
	default:
		return "FATAL"
	}
}

// jsonAttr formats levels and durations in JSON the same way as in the text format.
func jsonAttr(groups []string, a slog.Attr) slog.Attr {
	if l, ok := a.Value.Any().(slog.Level); ok && len(groups) == 0 && a.Key == slog.LevelKey {
		return slog.String(a.Key, levelName(l))
	}
	if a.Value.Kind() == slog.KindDuration {
		return slog.String(a.Key, a.Value.Duration().String())
	}
	return a
}
