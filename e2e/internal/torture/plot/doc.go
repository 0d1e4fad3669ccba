// Package plot draws the replicas' resource use over the course of a torture run.
package plot
