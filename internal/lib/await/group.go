package await

import "sync"

// Group is like sync.WaitGroup, except that Go may be called concurrently with Wait even when the
// count is zero. The zero value is ready to use.
type Group struct {
	mu    sync.Mutex
	count int
	// drained is broadcast when count drops to 0.
	drained sync.Cond
}

// Go runs f in a new goroutine.
func (g *Group) Go(f func()) {
	g.mu.Lock()
	g.count++
	g.mu.Unlock()
	go func() {
		defer g.end()
		f()
	}()
}

func (g *Group) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.count--; g.count == 0 {
		g.drained.Broadcast()
	}
}

// Wait blocks until no goroutine of the group is running.
func (g *Group) Wait() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.drained.L == nil {
		g.drained.L = &g.mu
	}
	for g.count > 0 {
		g.drained.Wait()
	}
}
