// Package restarts tests the starts and stops of replicas on loopback: forming and growing a cluster,
// kills, rolling restarts, long absences, and starts from a moved or copied data path.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package restarts
