//go:build shortlog

package cluster

import "time"

// These values are for e2e/torture. They make a replica that was away for a few seconds need a
// snapshot.
const (
	snapshotInterval  = time.Second
	snapshotThreshold = 32
	trailingLogs      = 16
)
