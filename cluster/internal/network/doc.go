// Package network holds the addresses of a replica. It chooses those that were not configured, chooses again
// if the route to the other replicas proves the choice wrong, and notices when the machine loses an address.
package network
