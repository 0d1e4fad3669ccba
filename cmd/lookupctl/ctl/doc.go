// Package ctl implements lookupctl, the command line for operators. It sends requests to replicas
// over HTTP and prints their answers as tables or as JSON. An error becomes one line that says what
// went wrong and what to do.
//
// The package makes no decisions about the cluster: replicas decide what may leave, be removed or
// be restored. It keeps no state between runs. Each run ends its goroutines before it returns. The
// JSON output is stable, and documents.go and package api define it.
package ctl
