//go:build shortlog

package cluster

import "time"

// These values are for e2e/cmd/torture. They keep the log so short that a replica needs a snapshot
// after only a few seconds offline.
const (
	snapshotInterval  = time.Second
	snapshotThreshold = 32
	trailingLogs      = 16
)
