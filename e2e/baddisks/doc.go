// Package baddisks tests replicas whose disk is full, failing or frozen, and replicas that cannot
// write their log output.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package baddisks
