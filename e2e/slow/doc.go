// Package slow has tests with replicas whose disks or links are slow, or whose links drop large packets.
// The bounds are promises, and do not depend on the machine.
package slow
