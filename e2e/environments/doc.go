// Package environments tests replicas in the conditions that real deployments put them in: NAT,
// IPv6, failing DNS, wrong clocks, occupied or mistaken ports, replaced machines, and in-place
// migration from nsqlookupd.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package environments
