// Package nsqds does lookupctl's work on nsqds. It knows nothing of commands or flags.
//
// An Nsqd carries an nsqd's name, its node and the address to dial from the response that listed it to
// the request that changes it. Before a Fleet changes an nsqd, it asks who is at that address, unless the
// address is all that it knows. A name that fits several nsqds is an error.
//
//	names.go, directory.go   which nsqd a name means, and how to drain or tombstone only that one
//	renamed.go               whether an nsqd with another hostname is still the registered one
//	plan.go, gaps.go         the steps that give nsqds the wanted channels, from one source of gaps
//	repair.go, outcome.go    how a step is carried out, and its typed outcome
//	await.go                 the wait for the replicas to complete a step that has failed
//	holders.go               which nsqds have a topic or channel that is about to be deleted
//	delete.go                the plan that deletes a topic or channels on the nsqds
//	empty.go, left.go        the wait for a drained nsqd
//	enroll.go, enroll_*.go   which nsqds to point at which replicas, and which addresses to remove
//	enroller*.go             how one nsqd's addresses change without a gap in lookups
package nsqds
