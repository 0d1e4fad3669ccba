// Package nsqlookupd is a model of nsqlookupd that can run on a simulated network. The search runs one beside each
// replica, as the reference for what consumers would have seen without raftlookupd.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The model covers what well-formed requests of nsqd, nsqadmin and consumers can observe, and does not validate its
// input. It shares no code with raftlookupd. TestModelOfNsqlookupd in e2e/compat compares it with the real program.
package nsqlookupd
