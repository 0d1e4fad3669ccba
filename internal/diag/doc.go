// Package diag holds what a replica's components need to describe a fault: the kinds of findings and how
// each is treated, the Conditions that a component raises, the Report in which a replica tells its peers
// about itself, and the advice that errors and findings share.
//
// Package findings draws the conclusions from these reports. This package imports only package api, so
// that even the storage can use it. It starts no goroutines.
package diag
