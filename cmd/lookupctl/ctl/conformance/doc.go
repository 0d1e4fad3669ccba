// Package conformance is a black-box test of whether a server behaves like nsqlookupd toward nsqd,
// nsqadmin and consumers. It needs only the server's TCP and HTTP addresses.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// Each check states the expected behavior, where nsqlookupd implements it, and the steps that
// verify it. A check that writes uses only topics with a random prefix and nsqds with unresolvable
// addresses. Run deletes those topics after each check, even if its context is canceled.
//
// Run starts no goroutines, and blocks while it waits for the server.
package conformance
