// Package intake reads and validates inbound Raft requests before Raft sees them.
//
// hashicorp/raft trusts its peers. The library decodes requests of any size and adopts any term. It
// stores entries before it checks them, and panics on one that it cannot decode. A single corrupt
// message could therefore crash every replica, and crash each one again on every restart.
//
// Conn reads the requests of one connection with bounded memory and time. Check rejects requests
// that no correct replica would send.
package intake
