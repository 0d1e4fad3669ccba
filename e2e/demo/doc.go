// Package demo shows what the README claims, with real nsqds and consumers on loopback ports.
//
// TestDemo is what `make demo` runs. The other tests each show one shortcoming of three nsqlookupds,
// and that three replicas do not have it.
package demo
