// Package environments tests replicas in the conditions that real deployments put them in: NAT,
// IPv6, failing DNS, wrong clocks, occupied or mistaken ports, replaced machines, and in-place
// migration from nsqlookupd.
package environments
