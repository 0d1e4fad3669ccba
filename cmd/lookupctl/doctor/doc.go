// Package doctor implements the checks of "lookupctl doctor" and "lookupctl can-restart".
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// Machine checks a machine before a replica is started on it, and Cluster checks a running cluster
// from the outside. Checks may block on DNS, disks and other machines. They change nothing, apart
// from briefly writing a temporary file to the data path.
package doctor
