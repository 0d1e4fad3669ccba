// Package search looks for faults in raftlookupd by running random plans in simulated clusters.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// Draw turns a seed into a Plan: one or two clusters, and a timeline of faults and operator actions.
// Run executes a plan under client traffic and checks the product's promises. Shrink reduces a
// failing plan to the fewest steps that still fail. The simulate command does all this for many
// seeds.
//
// The checks compare what replicas report with the ground truth. The ground truth consists of the
// injected faults and the internal state from cluster.Replica.Inspect. A check is waived only where
// the ground truth shows that the promise does not apply, and each waiver is explained where it is
// made.
//
// In the recommended deployment, each node also runs a reference: a model of nsqlookupd that gets the
// same traffic. Each sighting, which is a consumer's response from a replica, is compared with it.
package search
