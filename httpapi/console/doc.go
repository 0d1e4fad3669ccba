// Package console serves the web console, which a browser gets at GET / of any replica.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The console is a set of static files that are embedded in the binary: one HTML document, one
// style sheet and ES modules that need no build step. The console is read-only, and gets all its
// data by polling /cluster/overview. The views package builds that data, and the sampler package
// records the data that the registry does not keep.
//
// Data from the network, such as the names of topics and hosts, is only ever inserted as text. The
// Content-Security-Policy enforces this with Trusted Types, and allows no other origin.
package console
