//go:build !linux

package platform

import (
	"errors"
	"syscall"
	"time"
)

// SetUserTimeout returns errors.ErrUnsupported, because this kernel has no such option.
func SetUserTimeout(syscall.Conn, time.Duration) error { return errors.ErrUnsupported }
