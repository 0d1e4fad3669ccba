//go:build !race

package rawtcp

import (
	"sync"
	"time"
)

// deadline is a read or write deadline that the socket has only while a transfer is waiting.
type deadline struct {
	// apply sets the socket's deadline. It fails only after Close, which the transfer reports.
	apply func(time.Time) error

	mu    sync.Mutex
	at    time.Time // zero for none
	armed bool      // a transfer is waiting, and the socket's deadline equals at
}

func (d *deadline) set(at time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at = at
	if d.armed {
		return d.apply(at)
	}
	return nil
}

func (d *deadline) passed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.at.IsZero() && time.Until(d.at) <= 0
}

func (d *deadline) arm() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.armed && !d.at.IsZero() {
		_ = d.apply(d.at)
	}
	d.armed = true
}

func (d *deadline) disarm() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.armed && !d.at.IsZero() {
		_ = d.apply(time.Time{})
	}
	d.armed = false
}
