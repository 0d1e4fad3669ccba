// Package features tests what raftlookupd adds to nsqlookupd, such as drains, zones, restores, the
// discovery package, metrics and the console. It also tests how raftlookupd works with load balancers
// and containers.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package features
