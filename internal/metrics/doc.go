// Package metrics provides the helpers with which a replica's components export Prometheus metrics.
//
// Each component registers its own metrics in the registry that it is given. Every metric is present
// in the first scrape, except for metrics that only a leader can report. No label names a topic, an
// nsqd or a client, so cardinality is bounded.
//
// The package starts no goroutines.
package metrics
