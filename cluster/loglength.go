//go:build !shortlog

package cluster

import "time"

const (
	// snapshotInterval is the minimum time between two checks for whether to take a snapshot.
	snapshotInterval = 5 * time.Second
	// snapshotThreshold is the number of entries after which a snapshot is due.
	snapshotThreshold = 8192
	// trailingLogs is the number of entries that stay in the log after a snapshot covers them. They
	// let a replica that was briefly offline catch up without a snapshot.
	trailingLogs = 20480
)
