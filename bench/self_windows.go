package bench

import (
	"errors"
	"time"
)

// The benchmark only runs on Linux. These functions let the module compile on Windows.

func ownCPU() (time.Duration, error) { return 0, errors.ErrUnsupported }

func raiseFileLimit() (int, error) { return 0, errors.ErrUnsupported }
