// Package intake reads what other replicas send to Raft, and checks it before Raft sees it.
//
// hashicorp/raft trusts its peers. It decodes a request of any length, and obeys any term. It stores entries before it
// checks them, and panics on an entry that does not decode. So one broken message could end every replica, and each of
// its later starts.
//
// Conn reads the requests of one connection, within limits. Limiter bounds the connections of each
// replica. Check refuses a request that no sound replica sends.
package intake
