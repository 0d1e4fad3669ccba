// Package conformance checks from outside whether a program behaves as nsqlookupd does for its
// clients: nsqd, nsqadmin, and consumers. It knows the program only by its TCP and its HTTP
// address.
//
// Each check is a row of a table: what is expected, where nsqlookupd does it, and the steps that
// show it. A check that writes uses only topics whose names begin with a random prefix, and nsqds
// at addresses that cannot exist. Run deletes these topics after each check, also when its context
// has ended.
//
// Run works on the goroutine of its caller and blocks for the program's answers.
package conformance
