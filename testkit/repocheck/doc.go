// Package repocheck tests the properties of the repository that a linter cannot express: that fsm
// is deterministic, that the root module can be installed and does not depend on NSQ, that unstable
// packages say so, and that the workflows can build and publish a release. The import rules are in
// .golangci.yml.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package repocheck
