//go:build !linux

package netlab

func inNamespace(string, func()) error { return ErrNotPermitted }
