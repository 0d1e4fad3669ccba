// Package slowio tests replicas whose disks or links are slow, or whose links drop large packets. The
// tests check that the cluster makes progress, not how fast, so they do not depend on the machine's
// speed.
package slowio
