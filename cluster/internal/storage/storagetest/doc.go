// Package storagetest creates and corrupts data paths for tests, without starting a replica.
package storagetest
