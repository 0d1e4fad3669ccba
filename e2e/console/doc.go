// Package console tests the web console in a real Chromium.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The tests use the real HTTP API on a scripted registry. Unlike a test cluster, that registry can be
// given any history and any fault. The features package tests the console against a cluster.
package console
