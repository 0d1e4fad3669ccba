// Package hostaddr chooses the address at which other replicas reach this machine, when the
// operator has set none. Resolver looks up hosts, and goes on without name servers.
//
// GatherFacts and LookUp may block for two seconds, because they ask name servers. All goroutines end before they
// return, but a request of Resolver.LookUp may go on for five seconds.
package hostaddr
