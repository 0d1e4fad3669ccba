// Package storagetest writes data paths as replicas leave them, and damages them. It serves tests,
// and starts no replica.
//
//	datapath.go  New writes a data path, Snapshot and Append continue it
//	damage.go    changes files, and reads what is in them
package storagetest
