// Package ctl implements lookupctl, the command-line tool for operators. It sends HTTP requests to
// replicas and prints the responses as tables or JSON. Every error is reported as one line that
// names the problem and the next step.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The package makes no decisions about the cluster: the replicas decide whether a leave, a removal
// or a restore is safe. The only state that it keeps between runs is the file of `enroll --state-file`,
// and no goroutine outlives Run, unless it is blocked on input or on a disk. The JSON output is a stable
// interface, defined by the exported types of this package and of the api package.
package ctl
