// Package demo shows what the README claims, with real nsqds and consumers on loopback ports.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// TestDemo is what `make demo` runs. The other tests each show one shortcoming of three nsqlookupds,
// and that three replicas do not have it.
package demo
