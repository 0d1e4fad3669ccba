package ctl

import (
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// forEach is like the concurrently function, but also prints progress. stageLabel labels the
// progress messages.
func forEach[T any](
	ctx context.Context, p *program, stageLabel string, items []T, do func(context.Context, T) error,
) error {
	var done atomic.Int64
	defer p.out.Progress(func() string { return fmt.Sprintf("%s: %d of %d", stageLabel, done.Load(), len(items)) })()
	return concurrently(ctx, items, func(ctx context.Context, item T) error {
		defer done.Add(1)
		return do(ctx, item)
	})
}

// concurrently calls the given function for each item, with at most maxConcurrent calls running at a time.
// The first error cancels the remaining calls.
func concurrently[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrent)
	for _, item := range items {
		g.Go(func() error { return do(ctx, item) })
	}
	return g.Wait()
}
