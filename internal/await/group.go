package await

import "sync"

// Group is like sync.WaitGroup, except that Go may be called concurrently with Wait even when the
// count is zero. The zero value is ready to use.
type Group struct {
	mu    sync.Mutex
	count int
	// The none channel is closed when count drops to 0. It is nil if no goroutine is waiting.
	none chan struct{}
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
	if g.count--; g.count == 0 && g.none != nil {
		close(g.none)
		g.none = nil
	}
}

// Wait blocks until no goroutine of the group is running.
func (g *Group) Wait() {
	g.mu.Lock()
	if g.count == 0 {
		g.mu.Unlock()
		return
	}
	if g.none == nil {
		g.none = make(chan struct{})
	}
	none := g.none
	g.mu.Unlock()
	<-none
}
