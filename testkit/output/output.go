// Package output captures logs and other output that a test reads while they are being written.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package output

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// Text is a buffer that is safe for concurrent use. The zero value is empty and ready to use.
type Text struct {
	mu  sync.Mutex
	all strings.Builder
}

// Write implements io.Writer.
func (t *Text) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.all.Write(p)
}

// String returns everything written so far.
func (t *Text) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.all.String()
}

// Logger returns a logger that writes to t.
func (t *Text) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(t, nil)) }

// AwaitLine waits for a line that contains all of the given strings.
func (t *Text) AwaitLine(test testing.TB, parts ...string) {
	test.Helper()
	eventually.True(test, eventually.Soon, fmt.Sprintf("a line with %q", parts), func() error {
		for line := range strings.Lines(t.String()) {
			missing := false
			for _, part := range parts {
				missing = missing || !strings.Contains(line, part)
			}
			if !missing {
				return nil
			}
		}
		return errors.New("no such line")
	})
}
