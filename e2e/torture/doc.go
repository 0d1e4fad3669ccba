// Package torture runs a cluster under traffic while injecting faults. It writes what happened to a
// result directory, which package check then verifies.
//
// Run owns everything that it starts, and returns only when all of it has stopped.
package torture
