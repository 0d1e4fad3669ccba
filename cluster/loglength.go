//go:build !shortlog

package cluster

import "time"

const (
	// snapshotInterval is the minimum time between checks whether a snapshot is due.
	snapshotInterval = 5 * time.Second
	// snapshotThreshold is the number of entries after which a snapshot is due.
	snapshotThreshold = 8192
	// trailingLogs is the number of entries kept in the log after a snapshot covers them, so that a
	// replica that was briefly away can catch up without a snapshot.
	trailingLogs = 20480
)
