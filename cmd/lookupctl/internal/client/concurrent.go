package client

import (
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
)

// ForEach is like Concurrently, but also prints progress. stageLabel labels the
// progress messages.
func ForEach[T any](
	ctx context.Context, out *output.Printer, stageLabel string, items []T, do func(context.Context, T) error,
) error {
	var done atomic.Int64
	defer out.Progress(func() string { return fmt.Sprintf("%s: %d of %d", stageLabel, done.Load(), len(items)) })()
	return Concurrently(ctx, items, func(ctx context.Context, item T) error {
		defer done.Add(1)
		return do(ctx, item)
	})
}

// Concurrently calls the given function for each item, with at most MaxConcurrent calls running at a time.
// The first error cancels the remaining calls.
func Concurrently[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(MaxConcurrent)
	for _, item := range items {
		g.Go(func() error { return do(ctx, item) })
	}
	return g.Wait()
}
