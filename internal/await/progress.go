package await

import (
	"context"
	"sync"
	"sync/atomic"
)

// Progress is a number that grows, such as the index of the last applied entry. Goroutines can wait
// for it to reach a value. The zero value is ready. Its methods may be called from any goroutine;
// only Wait blocks.
type Progress struct {
	at atomic.Uint64

	mu    sync.Mutex
	grown chan struct{} // closed by the next Set; nil while no goroutine waits
}

// Load returns the present number.
func (p *Progress) Load() uint64 { return p.at.Load() }

// Set changes the number, and wakes the goroutines that wait for it.
func (p *Progress) Set(to uint64) {
	p.at.Store(to)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.grown != nil {
		close(p.grown)
		p.grown = nil
	}
}

// Wait blocks until the number is at least the given one. It returns the error of the context if that ends first.
func (p *Progress) Wait(ctx context.Context, at uint64) error {
	for {
		grown := p.until(at)
		if grown == nil {
			return nil
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// until returns nil if the number is at least the given one. Otherwise it returns a channel that is
// closed when it changes.
func (p *Progress) until(at uint64) <-chan struct{} {
	if p.Load() >= at {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Load() >= at {
		return nil
	}
	if p.grown == nil {
		p.grown = make(chan struct{})
	}
	return p.grown
}
