//go:build !linux || race

package rawtcp

import "net"

// Listener returns l unchanged.
func Listener(l net.Listener) net.Listener { return l }

// YieldingListener returns l unchanged.
func YieldingListener(l net.Listener) net.Listener { return l }
