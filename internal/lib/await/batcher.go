package await

import (
	"context"
	"sync"
)

// Batcher coalesces concurrent requests into one call of a function. Unlike with singleflight, a
// request never joins a call that is already in progress, so its result is always at least as fresh
// as the request.
type Batcher[T any] struct {
	ask func(context.Context) (T, error)
	// wake is signaled when a call has been requested.
	wake chan struct{}

	mu sync.Mutex
	// pendingCall is the call that has been requested but not started, or nil.
	pendingCall *Call[T]
}

// Call is one call of a Batcher's function, which several requests may share.
type Call[T any] struct {
	done   chan struct{}
	result T
	err    error
}

// NewBatcher returns a Batcher for the given function. Requests are only served while Run is
// running.
func NewBatcher[T any](ask func(context.Context) (T, error)) *Batcher[T] {
	return &Batcher[T]{ask: ask, wake: make(chan struct{}, 1)}
}

// Do waits for the result of the next call, or until ctx is canceled.
func (b *Batcher[T]) Do(ctx context.Context) (T, error) { return b.NextCall().Wait(ctx) }

// NextCall requests the next call and returns it. It does not block.
func (b *Batcher[T]) NextCall() *Call[T] {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pendingCall == nil {
		b.pendingCall = &Call[T]{done: make(chan struct{})}
		Wake(b.wake)
	}
	return b.pendingCall
}

// Wait waits for the result, or until ctx is canceled.
func (c *Call[T]) Wait(ctx context.Context) (result T, err error) {
	select {
	case <-c.done:
		return c.result, c.err
	case <-ctx.Done():
		return result, ctx.Err()
	}
}

// Run executes the requested calls one at a time, until ctx is canceled.
func (b *Batcher[T]) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-b.wake:
		}
		b.mu.Lock()
		now := b.pendingCall
		b.pendingCall = nil
		b.mu.Unlock()
		now.result, now.err = b.ask(ctx)
		close(now.done)
	}
}
