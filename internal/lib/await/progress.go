package await

import (
	"context"
	"sync"
	"sync/atomic"
)

// Progress is an increasing number that goroutines can wait on, such as the index of the last
// applied entry. The zero value is ready to use, and it is safe for concurrent use.
type Progress struct {
	at atomic.Uint64

	mu sync.Mutex
	// nextSet is closed by the next call to Set. It is nil if no goroutine is waiting.
	nextSet chan struct{}
}

// Load returns the current value.
func (p *Progress) Load() uint64 { return p.at.Load() }

// Set stores a new value and wakes all waiters.
func (p *Progress) Set(to uint64) {
	p.at.Store(to)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.nextSet != nil {
		close(p.nextSet)
		p.nextSet = nil
	}
}

// Wait blocks until the value has reached the given target. It returns the context's error if ctx
// is canceled first.
func (p *Progress) Wait(ctx context.Context, at uint64) error {
	for p.Load() < at {
		changed := p.changed()
		if p.Load() >= at { // Set came before the channel existed.
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// changed returns a channel that is closed by the next call to Set.
func (p *Progress) changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.nextSet == nil {
		p.nextSet = make(chan struct{})
	}
	return p.nextSet
}
