// Package network holds the addresses of a replica. It chooses those that were not configured, and notices when
// the machine no longer has one of them.
package network
