// Package metrics has what the parts of a replica share to show their metrics to Prometheus.
//
//	registry.go   the registry of a replica, metrics that are read at each scrape, and those of package counters
//	http.go       HTTP: requests, their duration, and reads
//	libraries.go  Libraries: metrics of hashicorp/raft, raft-boltdb and memberlist
//
// Each part registers its own metrics in the registry that it is given. Every metric exists from
// the first scrape on, except those that only a leader knows. No label has the name of a topic, an
// nsqd or a client, so their number does not grow.
//
// It starts no goroutine.
package metrics
