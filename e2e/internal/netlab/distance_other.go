//go:build !linux

package netlab

import "os"

func tap(string, string) (*os.File, error) { return nil, ErrNotPermitted }
