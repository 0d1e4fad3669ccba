// Package baddisks tests replicas whose disk is full, failing or frozen, and replicas that cannot
// write their log output.
package baddisks
