// Package parity tests the deployments that the documentation recommends, with real nsqds and
// consumers in network namespaces.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// TestSideBySide takes three nsqlookupds and three replicas through the same events, and fails if
// the replicas deliver fewer messages, list fewer nsqds, or keep more stale entries. TestOneName
// restarts replicas behind the documented load balancer. TestNewNsqdsWhileAMachineIsOff replaces
// nsqds under a publisher while one replica is silent.
package parity
