// Package surroundings tests replicas in the places where people start them: behind a NAT, beside
// other programs on the same ports, and as a service manager starts them.
package surroundings
