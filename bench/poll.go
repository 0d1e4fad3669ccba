package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	pollInterval = 5 * time.Millisecond
	// waitTimeout is generous enough, on a busy machine, for events that normally take seconds.
	waitTimeout = time.Minute
)

// until polls check until it returns nil. It gives up with check's last error when the timeout
// expires, or as soon as a server has exited.
func until(ctx context.Context, every, within time.Duration, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for {
		err := check(ctx)
		if err == nil || errors.Is(err, errExited) {
			return err
		}
		if !await.Sleep(ctx, every) {
			return fmt.Errorf("not within %v: %w", within, err)
		}
	}
}
