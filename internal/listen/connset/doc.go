// Package connset tracks open connections or listeners, so that a server can close all of them and
// wait for their goroutines to finish.
package connset
