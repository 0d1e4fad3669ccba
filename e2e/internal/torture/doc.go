// Package torture runs a cluster under traffic while injecting faults. A run records what happened
// in a result directory, and the check package then verifies that record.
//
// Run owns everything that it starts, and returns only when all of it has stopped.
package torture
