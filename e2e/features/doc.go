// Package features tests what raftlookupd adds to nsqlookupd, such as drains, zones, restores, package
// discovery, metrics and the console, and how it works with load balancers and containers.
package features
