// Package version defines and formats the version of raftlookupd and lookupctl.
//
// The version is a constant rather than a linker flag, so that a plain `go build ./cmd/...` reports
// the same version as `make build`. Each release therefore needs a commit that changes the
// constant.
package version
