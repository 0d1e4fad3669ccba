// Package failover tests that a cluster forms, grows and restarts, and that it survives killed, paused
// and partitioned replicas, copied data paths, failing disks and blocked logs.
package failover
