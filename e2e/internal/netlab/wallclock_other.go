//go:build !linux

package netlab

import "time"

// SetWallClock returns ErrNotPermitted, because it needs Linux.
func (p *Process) SetWallClock(time.Duration) error { return ErrNotPermitted }
